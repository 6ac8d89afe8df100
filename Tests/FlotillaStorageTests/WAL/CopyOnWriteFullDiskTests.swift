import FlotillaStorage
import FlotillaWire
import Testing

/// Tests the write-ahead log on a full disk that can't even overwrite existing data, as on copy-on-write file systems.
@Suite struct CopyOnWriteFullDiskTests {
    private static let noSpace: Int32 = 28
    private static let quota: Int32 = 122

    /// Creates a log with one member, on a disk that has no space for any further batch.
    private func fullLog(
        _ operation: String = "write", errno: Int32 = noSpace, mode: WALWriteMode = .dataSync
    ) async throws -> TestLog {
        let log = try await TestLog(mode: mode)
        await log.write(.serverCreated(Sample.creation(1)))
        log.disk.fail(operation, on: ".wal", errno: errno)
        return log
    }

    private func told(_ log: TestLog) -> LogIndex {
        log.notices.flatMap { $0 }.reduce(.zero) { last, notice in
            if case .entries(_, _, let through, _) = notice { max(last, through) } else { last }
        }
    }

    @Test(
        arguments: [("write", noSpace), ("write", quota), ("sync data of", noSpace)],
        [WALWriteMode.dataSync, .direct])
    func `a log without space for a batch reports a full disk, and continues when there is space`(
        _ failure: (operation: String, errno: Int32), mode: WALWriteMode
    ) async throws {
        // Skip the sync failure in direct mode, where writes are durable without a separate sync.
        guard mode == .dataSync || failure.operation == "write" else { return }
        let log = try await fullLog(failure.operation, errno: failure.errno, mode: mode)
        await log.write(Sample.entries(1, 1...2, term: 1))
        await log.write(Sample.entries(1, 3...3, term: 1))
        for _ in 0..<4 {
            let told = log.statuses.count
            await log.settle()
            #expect(log.statuses.count > told, "whoever says nothing for seconds is taken for a disk that hangs")
        }
        #expect(log.failures.isEmpty && log.log.status.diskFull && told(log) == .zero)
        #expect(log.delays.last == 1_000_000_000 && !log.log.wantsSeal)
        log.disk.heal()
        for _ in 0..<4 { await log.settle() }
        #expect(told(log) == 3 && !log.log.status.diskFull && log.failures.isEmpty)
        log.disk.losePower()
        #expect(try await recover(log.disk).values.servers.first?.last == 3)
    }

    @Test func `after a sync fails for lack of space, the whole batch is written again`() async throws {
        let log = try await fullLog("sync data of")
        let before = log.disk.journal.count
        await log.write(Sample.entries(1, 1...1, term: 1, body: 9_000))
        log.disk.heal()
        await log.settle()
        let steps = log.disk.journal[before...].filter { $0.contains(log.path(1)) }
        #expect(steps.count == 3 && steps[0] == steps[1] && steps[0].hasPrefix("write"), "\(steps)")
        #expect(steps.last == "sync \(log.path(1))")
    }

    @Test func `recovery finds all acknowledged records, whichever blocks a failed sync has written`() async throws {
        let log = try await fullLog("sync data of")
        await log.write(Sample.entries(1, 1...1, term: 1))
        log.disk.heal()
        await log.settle()
        log.disk.fail("sync data of", on: ".wal", errno: Self.noSpace)
        await log.write(Sample.entries(1, 2...2, term: 1, body: 9_000))
        // Simulate that the disk received the whole batch, only its first block, only its last block, or none of it.
        let whole = log.disk.contents(log.path(1))
        log.disk.losePower()
        let without = log.disk.contents(log.path(1))
        let place = try #require(whole.indices.first { whole[$0] != without[$0] }) / 4_096 * 4_096
        for kept in [place..<whole.count, place..<place + 4_096, place + 8_192..<whole.count, place..<place] {
            log.disk.change(log.path(1)) { bytes in
                bytes = without
                bytes.replaceSubrange(kept, with: whole[kept])
            }
            let next = try await recover(log.disk)
            #expect(next.values.servers.first?.last == (kept == place..<whole.count ? 2 : 1), "\(kept)")
            let again = try await TestLog(on: next.disk, start: next.node.start)
            await again.write(Sample.entries(1, 2...3, term: 2))
            again.disk.losePower()
            #expect(try await recover(again.disk).values.servers.first?.last == 3)
        }
    }

    @Test func `prepared files are truncated to make space for batches, and prepared again later`() async throws {
        let log = try await fullLog()
        await log.write(Sample.entries(1, 1...1, term: 1))
        #expect(log.disk.contents(log.path(2)).count == 4_096 && log.log.status.files == 1)
        // Recovery must not report the truncated file as missing or corrupted.
        let next = try await recover(log.disk)
        #expect(next.disk.names(in: TestLog.directory).filter { $0.hasSuffix(".wal") }.count == 1)
        #expect(next.node.report.harmless.isEmpty)
        log.disk.heal()
        for index in 2...12 as ClosedRange<UInt64> {
            await log.write(Sample.entries(1, index...index, term: 1, body: 9_000))
        }
        #expect(log.disk.contents(log.path(2)).count == 64 << 10 && !log.log.status.diskFull)
        #expect(try await recover(log.disk).values.servers.first?.last == 12)
    }

    @Test func `a log that is stopping on a full disk retries its batch once and then stops`() async throws {
        for isRoomMade in [true, false] {
            let log = try await fullLog()
            await log.write(Sample.entries(1, 1...1, term: 1))
            if isRoomMade { log.disk.heal() }
            log.log.stop()
            await log.settle()
            #expect(log.log.isStopped && log.failures.isEmpty)
            log.disk.heal()
            #expect(try await recover(log.disk).values.servers.first?.last == (isRoomMade ? 1 : 0))
        }
    }

    @Test func `without a retry handler, a full disk makes the log fail permanently`() async throws {
        let completions = CompletionQueue()
        let disk = MemoryFileSystem { completions.add($0) }
        var failures: [StorageError] = []
        var wanted: [WantedFile] = []
        let settings = TestLog.settings()
        let log = WriteAheadLog(
            settings: settings, mode: .dataSync, start: WALStart(nodeID: Sample.nodeID), fileSystem: disk,
            handlers: WriteAheadLog.Handlers(
                durable: { _, _ in }, failure: { failures.append($0) }, prepare: { file, _ in wanted.append(file) },
                remove: { _, _ in }))
        log.start()
        let preparer = WALFilePreparer(settings: settings, mode: .dataSync, nodeID: Sample.nodeID)
        let others = MemoryDisk()
        try await others.files.durablyMakeDirectory(TestLog.directory)
        log.fileReady(try await preparer.prepare(try #require(wanted.first), salt: 1, files: others.files))
        disk.add("\(TestLog.directory)/0000000000000001.wal", [UInt8](repeating: 0, count: 64 << 10))
        disk.fail("write", on: ".wal", errno: Self.noSpace)
        log.append([.serverCreated(Sample.creation(1))])
        while case let arrived = completions.take(), !arrived.isEmpty { for one in arrived { log.complete(one) } }
        #expect(failures.first?.cause?.isOutOfSpace == true)
    }
}

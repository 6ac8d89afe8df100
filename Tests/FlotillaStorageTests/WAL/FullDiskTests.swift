import FlotillaStorage
import FlotillaWire
import Testing

/// Tests a full disk that rejects every change, even deletions, and later has free space again.
@Suite struct FullDiskTests {
    private let noSpace: Int32 = 28

    private func closed(_ log: TestLog) -> UInt64 {
        log.notices.flatMap { $0 }.reduce(0) { if case .fileClosed(let file) = $1 { file.sequence } else { $0 } }
    }

    /// Appends entries of the first member until `files` log files are full, or the log can't continue.
    private func fill(_ log: TestLog, _ files: UInt64, from index: inout UInt64, body: Int) async {
        while closed(log) < files, !log.log.status.waitingForFile, log.failures.isEmpty {
            index += 1
            await log.write(Sample.entries(1, index...index, term: 1, body: body))
        }
    }

    @Test func `a checkpoint promotion that failed on a full disk succeeds when it is retried`() async throws {
        let disk = MemoryDisk()
        let path = DoctorDisk.servers(1)
        try await disk.files.durablyMakeDirectory(path)
        let directory = SnapshotDirectory(path: path, server: Sample.uid(1), cluster: Sample.clusterID)
        var pieces = Sample.pieces(500)[...]
        let checkpoint = try await SnapshotWriter(directory: directory, files: disk.files).write(
            Sample.metadata(9, term: 1), kind: .checkpoint, live: LiveIndexes(), salt: 1
        ) { pieces.popFirst() }
        disk.disk.fail("sync directory", on: path, errno: noSpace, once: true)
        await #expect(throws: StorageError.self) { _ = try await checkpoint.durablyPromote(disk.files) }
        let snapshot = try await checkpoint.durablyPromote(disk.files)
        disk.disk.losePower()
        #expect(disk.disk.paths == [snapshot.path])
    }

    @Test func `the log retries a file deletion that failed on a full disk`() async throws {
        let log = try await TestLog()
        await log.write(.serverCreated(Sample.creation(1)))
        var index: UInt64 = 0
        await fill(log, 6, from: &index, body: 15_000)
        log.disk.fail("remove", on: ".wal", errno: noSpace, once: true)
        await log.write(.filesReleased(oldest: 6))
        #expect(log.failures.isEmpty && log.delays.last == 1_000_000_000)
        await log.settle()
        #expect(log.removals.isEmpty && log.log.status.files == log.disk.names(in: TestLog.directory).count - 1)
    }

    @Test func `the log's total size uses each file's actual length after the size setting changes`() async throws {
        let old = try await TestLog(settings: TestLog.settings(fileBytes: 512 << 10))
        await old.write(.serverCreated(Sample.creation(1)))
        var index: UInt64 = 0
        await fill(old, 4, from: &index, body: 60_000)
        await old.seal()
        var settings = TestLog.settings(fileBytes: 64 << 10)
        settings.maxTotalBytes = 24 * settings.fileBytes
        let found = try await recover(old.disk, settings: settings)
        let log = try await TestLog(on: found.disk, start: found.node.start, settings: settings)
        await log.write(.filesReleased(oldest: 5))
        await fill(log, 8, from: &index, body: 10_000)
        await log.write(.filesReleased(oldest: 8))
        let names = log.disk.names(in: TestLog.directory).filter { $0.hasSuffix(".wal") }
        let bytes = names.reduce(0) { $0 + log.disk.contents("\(TestLog.directory)/\($1)").count }
        #expect(closed(log) == 8 && log.log.status.liveBytes == UInt64(bytes))
    }
}

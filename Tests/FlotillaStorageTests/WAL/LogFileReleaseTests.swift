import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

/// Tests how the write-ahead log reuses or deletes the files that it no longer needs.
@Suite struct LogFileReleaseTests {
    private func filled(_ files: Int, settings: WALSettings = TestLog.settings()) async throws -> TestLog {
        let log = try await TestLog(settings: settings)
        await log.write(.serverCreated(Sample.creation(1)), .serverCreated(Sample.creation(2)))
        var index: UInt64 = 1
        while closed(log).count < files {
            await log.write(Sample.entries(1, index...index, term: 1, body: 3_000))
            await log.write(Sample.entries(2, index...index, term: 1))
            index += 1
        }
        return log
    }

    private func closed(_ log: TestLog) -> [WALFileContents] {
        log.notices.flatMap { $0 }.compactMap { if case .fileClosed(let contents) = $0 { contents } else { nil } }
    }

    /// Returns a recovery base in which each member has a snapshot that covers its entries in the first two files.
    private func bases(_ log: TestLog) -> [ServerUID: RecoveredBase] {
        var bases: [ServerUID: RecoveredBase] = [:]
        for share in closed(log)[1].shares {
            var base = RecoveredBase()
            base.snapshot = SnapshotName(index: share.last, term: 1)
            base.lastIndex = share.last
            bases[share.server] = base
        }
        return bases
    }

    private func walFiles(_ log: TestLog) -> [String] {
        log.disk.names(in: TestLog.directory).filter { $0.hasSuffix(".wal") }
    }

    @Test func `a full log file is reported with the members that have entries in it`() async throws {
        let log = try await filled(2)
        let files = closed(log)
        #expect(files.map(\.sequence) == [1, 2])
        #expect(files.allSatisfy { $0.shares.map(\.server) == [Sample.uid(1), Sample.uid(2)] })
        #expect(files[0].shares[0].last < files[1].shares[0].last)
        // Recovery must report the same full files, and the restarted log must keep track of the members in the current
        // file.
        let (node, _, disk) = try await recover(log.disk)
        #expect(node.closedFiles == files)
        let next = try await TestLog(on: disk, start: node.start)
        var index = (node.servers[0].table.lastIndex.rawValue) + 1
        while closed(next).isEmpty {
            await next.write(Sample.entries(1, index...index, term: 1, body: 3_000))
            index += 1
        }
        #expect(closed(next).map(\.sequence) == [3])
        #expect(closed(next)[0].shares.map(\.server) == [Sample.uid(1), Sample.uid(2)])
    }

    @Test func `a full file's summary excludes truncated entries, also after a restart`() async throws {
        let log = try await TestLog()
        await log.write(.serverCreated(Sample.creation(1)), .serverCreated(Sample.creation(2)))
        await log.write(Sample.entries(1, 1...50, term: 1))
        await log.write(.truncated(Sample.uid(1), from: 4), Sample.entries(1, 4...5, term: 2, epoch: 1))
        var index: UInt64 = 1
        while closed(log).isEmpty {
            await log.write(Sample.entries(2, index...index, term: 1, body: 3_000))
            index += 1
        }
        #expect(closed(log)[0].shares[0].last == 5)
        let (node, _, _) = try await recover(log.disk)
        #expect(node.closedFiles == closed(log))
    }

    @Test func `released files are reused or deleted, and the remaining files can be recovered`() async throws {
        let log = try await filled(3)
        let before = log.log.status
        // Snapshots cover all entries in the released files.
        let floors = closed(log)[1].shares.map { WALRecord.snapshotFloor($0.server, $0.last, 1) }
        log.log.append(floors + [.filesReleased(oldest: 3)])
        await log.settle()
        #expect(!walFiles(log).contains { $0 < "0000000000000003.wal" })
        // The file count drops by only one, because one of the two released files is reused.
        #expect(log.log.status.files == before.files - 1 && log.log.status.liveBytes < before.liveBytes)
        #expect(log.log.status.files == walFiles(log).count)
        let (node, _, _) = try await recover(log.disk, bases: bases(log))
        #expect(node.closedFiles.map(\.sequence) == [3])
        #expect(node.servers.map { $0.snapshotFloor?.index } == closed(log)[1].shares.map(\.last))
    }

    @Test(arguments: [(0, 6), (4, 2), (Int.max, 0)])
    func `a higher filesBehind limit reuses more released files`(filesBehind: Int, deleted: Int) async throws {
        var settings = TestLog.settings()
        settings.filesBehind = filesBehind
        let log = try await filled(7, settings: settings)
        let before = walFiles(log).count
        await log.write(.filesReleased(oldest: 8))
        #expect(walFiles(log).min() == "0000000000000008.wal")
        #expect(walFiles(log).count == before - deleted)
    }

    @Test func `the log can be recovered after a crash at any point while it releases files`() async throws {
        let log = try await filled(3)
        let floors = closed(log)[1].shares.map { WALRecord.snapshotFloor($0.server, $0.last, 1) }
        for operations in 0..<40 {
            let life = try await TestLog(on: log.disk, start: try await recover(log.disk).node.start)
            life.disk.die(after: operations)
            life.log.append(floors + [.filesReleased(oldest: 3)])
            await life.settle()
            life.disk.losePower()
            let (node, _, disk) = try await recover(life.disk, bases: bases(log))
            #expect(node.closedFiles.last?.sequence == 3)
            let isReleased = node.servers[0].snapshotFloor != nil
            #expect(isReleased || walFiles(life).contains("0000000000000001.wal"))
            // The restarted log must dispose of the remaining released files.
            let next = try await TestLog(on: disk, start: node.start)
            #expect(!isReleased || !walFiles(next).contains { $0 < "0000000000000003.wal" })
        }
    }

    /// If recovery loaded these entries from the released file, the next flush would replace a segment with only some
    /// of its entries, and the others would be lost when the file is deleted.
    @Test func `entries of a released file that still exists are read from segments`() async throws {
        let log = try await filled(3)
        log.holdsFiles = true
        await log.write(.filesReleased(oldest: 2))
        log.holdsFiles = false
        #expect(walFiles(log).first == "0000000000000001.wal")
        var bases: [ServerUID: RecoveredBase] = [:]
        for share in closed(log)[0].shares {
            var base = RecoveredBase()
            base.lastIndex = share.last
            base.termRuns = [(1, 1)]
            bases[share.server] = base
        }
        let (node, _, _) = try await recover(log.disk, bases: bases)
        #expect(node.servers.map(\.table.firstIndex) == closed(log)[0].shares.map(\.last.next))
        #expect(node.servers.map(\.table.lastIndex).allSatisfy { $0 >= closed(log)[2].shares[0].last })
        #expect(node.lost.isEmpty && node.closedFiles.first?.sequence == 2)
        // The restarted log disposes of the released file, which must not change the result of recovery.
        let next = try await TestLog(on: log.disk, start: node.start)
        #expect(walFiles(next).first == "0000000000000002.wal")
        let again = try await recover(next.disk, bases: bases).node
        #expect(again.servers.map(\.table.firstIndex) == node.servers.map(\.table.firstIndex))
    }

    /// Reusing or deleting a file takes time, and a newer file must not disappear first. Otherwise a crash would leave
    /// a gap in the sequence of files, and the node would refuse to start.
    @Test func `a released file is not reused or deleted until older released files are processed`() async throws {
        let log = try await filled(5)
        log.holdsFiles = true
        await log.write(.filesReleased(oldest: 2))
        await log.write(.filesReleased(oldest: 3))
        #expect(log.wanted.map(\.released) == [1] && log.removals.isEmpty)
        log.holdsFiles = false
        await log.settle()
        #expect(walFiles(log).first == "0000000000000003.wal" && log.log.status.files == walFiles(log).count)
        log.holdsFiles = true
        await log.write(.filesReleased(oldest: 4))
        await log.write(.filesReleased(oldest: 5))
        #expect(log.removals == [[3]] && log.wanted.isEmpty)
        log.holdsFiles = false
        await log.settle()
        #expect(walFiles(log).first == "0000000000000005.wal" && log.log.status.files == walFiles(log).count)
    }

    @Test func `a disk error while deleting a file makes the log fail permanently`() async throws {
        let log = try await filled(2)
        log.disk.fail("remove", on: "2.wal", errno: 5)
        await log.write(.filesReleased(oldest: 3))
        #expect(log.failures.count == 1)
    }
}

import FlotillaStorage
import FlotillaWire
import Testing

/// Tests a sudden growth of the checkpoint (the node state at the start of each log file) beyond the length of all
/// preallocated files.
@Suite struct ShortPreparedFilesTests {
    @Test func `all prepared files that are too short are deleted to free space for a longer file`() async throws {
        var settings = TestLog.settings()
        settings.preparedFiles = 2
        let log = try await TestLog(settings: settings)
        await log.write(.serverCreated(Sample.creation(1)))
        log.disk.fail("zero-fill", on: ".tmp", errno: 28)
        log.log.append((2...600 as ClosedRange<UInt64>).map { WALRecord.serverCreated(Sample.creation($0)) })
        await log.settle()
        #expect(log.log.status.waitingForFile && log.log.status.diskFull)
        let names = log.disk.names(in: TestLog.directory).filter { $0.hasSuffix(".wal") }
        #expect(names.count == log.log.status.files, "\(names) hold the room that is missing")
    }

    @Test func `short prepared files are truncated even if the file named highest can't be written`() async throws {
        var settings = TestLog.settings()
        settings.preparedFiles = 2
        let log = try await TestLog(settings: settings)
        await log.write(.serverCreated(Sample.creation(1)))
        log.disk.fail("write", on: "/highest.tmp", errno: 28)
        log.log.append((2...600 as ClosedRange<UInt64>).map { WALRecord.serverCreated(Sample.creation($0)) })
        await log.settle()
        #expect(log.log.status.waitingForFile && log.log.status.diskFull)
        #expect(log.disk.contents(log.path(2)).count == 4_096 && log.disk.contents(log.path(3)).count == 4_096)
        // Recovery must not report the truncated files as missing.
        let next = try await recover(log.disk, settings: settings)
        #expect(next.disk.names(in: TestLog.directory).filter { $0.hasSuffix(".wal") }.count == 1)
        log.disk.heal()
        for _ in 0..<3 { await log.settle() }
        #expect(!log.log.status.waitingForFile && !log.log.status.diskFull)
        #expect(try await recover(log.disk, settings: settings).values.servers.count == 600)
    }
}

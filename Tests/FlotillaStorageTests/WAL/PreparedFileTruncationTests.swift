import FlotillaStorage
import FlotillaWire
import Testing

/// Tests a batch that waits for free space while the disk is too full even to truncate a preallocated log file.
@Suite struct PreparedFileTruncationTests {
    @Test func `a failed truncation of a prepared file is retried`() async throws {
        var settings = TestLog.settings()
        settings.preparedFiles = 2
        let log = try await TestLog(settings: settings)
        await log.write(.serverCreated(Sample.creation(1)))
        log.disk.fail("write", on: ".wal", errno: 28)
        log.disk.fail("open", on: ".wal", errno: 28, once: true)
        await log.write(Sample.entries(1, 1...1, term: 1))
        for _ in 0..<4 { await log.settle() }
        for number in [2, 3] as [UInt64] {
            #expect(log.disk.contents(log.path(number)).count == 4_096, "file \(number) keeps the room that is missing")
        }
        #expect(log.failures.isEmpty && log.log.status.diskFull)
        log.disk.heal()
        for _ in 0..<4 { await log.settle() }
        #expect(!log.log.status.diskFull && log.disk.contents(log.path(3)).count == 64 << 10)
        #expect(try await recover(log.disk, settings: settings).values.servers.first?.last == 1)
    }
}

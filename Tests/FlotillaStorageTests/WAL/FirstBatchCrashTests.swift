import FlotillaStorage
import FlotillaWire
import Testing

/// Tests a power failure while a new node writes its very first batch. The batch's later blocks reach the disk, but its
/// first block does not.
@Suite struct FirstBatchCrashTests {
    @Test(arguments: [1, 2, 3]) func `a new node accepts commands after a crash in its first batch`(
        preparedFiles: Int
    ) async throws {
        var settings = TestLog.settings()
        settings.preparedFiles = preparedFiles
        settings.maxTotalBytes = UInt64(preparedFiles + 1) * settings.fileBytes
        try settings.validate()
        let first = try await TestLog(settings: settings)
        await first.write(.serverCreated(Sample.creation(1)), Sample.entries(1, 1...1, term: 1, body: 15_000))
        first.disk.change(first.path(1)) { bytes in for place in 4_096..<8_192 { bytes[place] = 0 } }
        let one = try await recover(first.disk, settings: settings)
        #expect(one.values.servers.isEmpty)
        let log = try await TestLog(on: one.disk, start: one.node.start, settings: settings)
        await log.write(.serverCreated(Sample.creation(1)), Sample.entries(1, 1...1, term: 1, body: 100))
        // Release the file that has no entries, as the node's `Kernel` would.
        let empty = try #require(one.node.closedFiles.last)
        #expect(empty.shares.isEmpty)
        await log.write(.filesReleased(oldest: empty.sequence + 1))
        for _ in 0..<5 { await log.settle() }
        #expect(
            !log.log.status.limitReached,
            "no file is closed, so none will be released: \(log.log.status) \(one.node.closedFiles)")
    }
}

import FlotillaStorage
import FlotillaWire
import Testing

/// Checks that the write-ahead log stays within `wal-max-total-bytes` even if no file is ever released.
@Suite struct LogSizeLimitTests {
    @Test(arguments: [1, 2]) func `the log's files never exceed the total limit`(preparedFiles: Int) async throws {
        var settings = TestLog.settings()
        settings.preparedFiles = preparedFiles
        settings.maxTotalBytes = UInt64(preparedFiles + 1) * settings.fileBytes
        try settings.validate()
        let log = try await TestLog(settings: settings)
        await log.write(.serverCreated(Sample.creation(1)))
        for index in 1...40 as ClosedRange<UInt64> where !log.log.status.waitingForFile {
            await log.write(Sample.entries(1, index...index, term: 1, body: 15_000))
        }
        #expect(log.log.status.liveBytes <= settings.maxTotalBytes, "\(log.log.status)")
    }
}

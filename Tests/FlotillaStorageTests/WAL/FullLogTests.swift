import FlotillaStorage
import FlotillaWire
import Testing

/// Tests releasing the oldest files of a write-ahead log that has reached `wal-max-total-bytes` and has filled its last
/// file.
@Suite struct FullLogTests {
    private func settings() -> WALSettings {
        var settings = TestLog.settings()
        settings.maxTotalBytes = 3 * settings.fileBytes
        return settings
    }

    /// Appends entries until the log has no file left to write to. This simulates entries from leaders on other nodes,
    /// which a node accepts even at the size limit.
    private func fill(_ log: TestLog, body: Int) async -> UInt64 {
        await log.write(.serverCreated(Sample.creation(1)))
        var index: UInt64 = 0
        while !log.log.status.waitingForFile {
            index += 1
            await log.write(Sample.entries(1, index...index, term: 1, body: body))
        }
        return index
    }

    @Test(arguments: [3_900, 9_000]) func `a full log resumes when files are released`(body: Int) async throws {
        let log = try await TestLog(settings: settings())
        _ = await fill(log, body: body)
        // Release the first two files, as if all of their entries were now in segments.
        await log.write(.filesReleased(oldest: 3))
        #expect(!log.log.status.waitingForFile && log.log.status.queuedBytes == 0)

        // Repeat the check after a restart, with the release as the first new record.
        let node = try await recover(log.disk, settings: settings()).node
        let again = try await TestLog(on: log.disk, start: node.start, settings: settings())
        await again.write(.filesReleased(oldest: 3))
        #expect(!again.log.status.waitingForFile && !again.log.status.limitReached)
    }
}

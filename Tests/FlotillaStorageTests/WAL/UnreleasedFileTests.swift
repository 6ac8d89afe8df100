import FlotillaStorage
import FlotillaWire
import Testing

/// Tests a write-ahead log that reaches `wal-max-total-bytes` while some of its files can't be released.
@Suite struct UnreleasedFileTests {
    /// Simulates the node's `Kernel`: releases each full file immediately, as if its entries were in segments.
    private func releaseAll(_ log: TestLog, _ released: inout UInt64) async {
        let closed = log.notices.flatMap { $0 }.reduce(UInt64(0)) {
            if case .fileClosed(let file) = $1 { max($0, file.sequence) } else { $0 }
        }
        guard closed > released else { return }
        released = closed
        await log.write(.filesReleased(oldest: closed + 1))
    }

    /// Creates a log in which a power failure has torn the first batch of the second file. The batch's later blocks
    /// reached the disk, but its first block did not.
    private func torn(preparedFiles: Int) async throws -> (settings: WALSettings, disk: MemoryFileSystem, last: UInt64)
    {
        var settings = TestLog.settings()
        settings.preparedFiles = preparedFiles
        settings.maxTotalBytes = UInt64(preparedFiles + 1) * settings.fileBytes
        try settings.validate()
        let log = try await TestLog(settings: settings)
        await log.write(.serverCreated(Sample.creation(1)))
        var index: UInt64 = 0
        while !log.notices.flatMap({ $0 }).contains(where: { if case .fileClosed = $0 { true } else { false } }) {
            index += 1
            await log.write(Sample.entries(1, index...index, term: 1, body: 15_000))
        }
        log.disk.change(log.path(2)) { bytes in for place in 4_096..<8_192 { bytes[place] = 0 } }
        return (settings, log.disk, index - 1)
    }

    @Test(arguments: [1, 2]) func `a log continues after a crash in the first batch of a file`(
        preparedFiles: Int
    ) async throws {
        let (settings, disk, last) = try await torn(preparedFiles: preparedFiles)
        let found = try await recover(disk, settings: settings)
        #expect(found.values.servers[0].last.rawValue == last)
        let log = try await TestLog(on: found.disk, start: found.node.start, settings: settings)
        var released: UInt64 = 0
        var index = last
        for _ in 0..<3 {
            index += 1
            await log.write(Sample.entries(1, index...index, term: 1, body: 15_000))
            await releaseAll(log, &released)
            await log.settle()
        }
        #expect(!log.log.status.waitingForFile, "no vote can be written any more")
        #expect(!log.log.status.limitReached, "commands are refused, though no server needs any file but the current")
        // The log must also keep working after another restart.
        let again = try await recover(log.disk, settings: settings)
        let third = try await TestLog(on: again.disk, start: again.node.start, settings: settings)
        await third.write(Sample.entries(1, index + 1...index + 1, term: 2, body: 15_000))
        #expect(!third.log.status.waitingForFile, "still not after another start")
    }

    @Test func `a log continues after the file size setting is reduced`() async throws {
        let old = try await TestLog(settings: TestLog.settings(fileBytes: 512 << 10))
        await old.write(.serverCreated(Sample.creation(1)), Sample.entries(1, 1...3, term: 1))
        await old.seal()
        var settings = TestLog.settings(fileBytes: 64 << 10)
        settings.maxTotalBytes = 8 * settings.fileBytes
        try settings.validate()
        let found = try await recover(old.disk, settings: settings)
        let log = try await TestLog(on: found.disk, start: found.node.start, settings: settings)
        #expect(
            !log.log.status.limitReached, "commands are refused from the start on, and no file can ever be released")
        var released: UInt64 = 0
        // Keep appending regardless of `limitReached`, because a node always accepts entries from leaders on other
        // nodes.
        for index in 4...60 as ClosedRange<UInt64> where !log.log.status.waitingForFile {
            await log.write(Sample.entries(1, index...index, term: 1, body: 15_000))
            await releaseAll(log, &released)
        }
        #expect(!log.log.status.waitingForFile, "no vote can be written any more")
    }

    /// The disk has no space, so a released file can neither be reused nor deleted.
    @Test func `a full disk is reported again at every retry`() async throws {
        var settings = TestLog.settings()
        settings.maxTotalBytes = 3 * settings.fileBytes
        let log = try await TestLog(settings: settings)
        await log.write(.serverCreated(Sample.creation(1)))
        var index: UInt64 = 0
        while !log.log.status.limitReached {
            index += 1
            await log.write(Sample.entries(1, index...index, term: 1, body: 15_000))
        }
        log.disk.fail("write", on: "highest.tmp", errno: 28)
        log.disk.fail("remove", on: ".wal", errno: 28)
        await log.write(.filesReleased(oldest: 2))
        #expect(log.log.status.diskFull && log.failures.isEmpty)
        let told = log.statuses.count
        // Each `settle` call simulates one second, after which the log retries its failed operations.
        for _ in 0..<30 { await log.settle() }
        #expect(log.statuses.count > told, "the kernel takes 11 s of silence for a disk that hangs, and ends the node")
    }
}

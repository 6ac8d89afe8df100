import FlotillaStorage
import FlotillaWire
import Testing

/// Tests releasing write-ahead log files while the disk is full.
@Suite struct ReleasedFileFullDiskTests {
    @Test func `released files are deleted instead of reused while a batch waits for disk space`() async throws {
        let log = try await TestLog()
        await log.write(.serverCreated(Sample.creation(1)))
        var index: UInt64 = 0
        // Write until the third file is the current file. Suspend file preparation on the way, so that the fourth file
        // is not prepared.
        while !log.notices.flatMap({ $0 }).contains(where: { $0.closes(2) }) {
            if log.notices.flatMap({ $0 }).contains(where: { $0.closes(1) }) { log.holdsFiles = true }
            index += 1
            await log.write(Sample.entries(1, index...index, term: 1, body: 15_000))
        }
        await log.write(.filesReleased(oldest: 3))
        log.disk.fail("write", on: ".wal", errno: 28)
        await log.write(Sample.entries(1, index + 1...index + 1, term: 1))
        log.holdsFiles = false
        await log.settle()
        #expect(log.disk.contents(log.path(1)).isEmpty && log.disk.contents(log.path(2)).isEmpty)
        #expect(log.disk.contents(log.path(5)).isEmpty, "a released file was made the next but one")
        log.disk.heal()
        for _ in 0..<4 { await log.settle() }
        #expect(!log.log.status.diskFull && log.failures.isEmpty)
    }

    /// If the node reported free space too early, a leader could transfer leadership to the node, which would then be
    /// unable to store its vote.
    @Test(arguments: [3, 64] as [UInt64])
    func `the disk is reported as full until a file can be prepared`(filesMax: UInt64) async throws {
        var settings = TestLog.settings()
        settings.maxTotalBytes = filesMax * settings.fileBytes
        let log = try await TestLog(settings: settings)
        await log.write(.serverCreated(Sample.creation(1)))
        log.disk.fail("write", on: ".tmp", errno: 28)
        var index: UInt64 = 0
        while !log.notices.flatMap({ $0 }).contains(where: { $0.closes(1) }) {
            index += 1
            await log.write(Sample.entries(1, index...index, term: 1, body: 15_000))
        }
        try #require(log.log.status.diskFull)
        await log.write(.filesReleased(oldest: 2))
        for _ in 0..<4 { await log.settle() }
        #expect(log.disk.contents(log.path(1)).isEmpty)
        #expect(log.statuses.drop { !$0.diskFull }.allSatisfy { $0.diskFull })
        log.disk.heal()
        await log.settle()
        #expect(!log.log.status.diskFull && log.failures.isEmpty)
    }
}

extension DurableNotice {
    /// Returns whether the notice reports that the file with this sequence number is full.
    fileprivate func closes(_ sequence: UInt64) -> Bool {
        if case .fileClosed(let contents) = self { contents.sequence == sequence } else { false }
    }
}

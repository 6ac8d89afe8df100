import FlotillaStorage
import FlotillaWire
import Testing

/// Files of the log are released while a batch waits for free space.
@Suite struct ReleasedFileFullDiskTests {
    @Test func `released files are deleted to make space for the batch, and not reused`() async throws {
        let log = try await TestLog()
        await log.write(.serverCreated(Sample.creation(1)))
        var index: UInt64 = 0
        // The third file is the current one, and the fourth is not prepared.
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

    /// If the node claimed to have room, a leader would count on it and hand over. But it could not store its vote.
    @Test(arguments: [3, 64] as [UInt64])
    func `the disk counts as full after a deletion, until a file can be prepared`(filesMax: UInt64) async throws {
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
    /// Whether the notice says that this file is full.
    fileprivate func closes(_ sequence: UInt64) -> Bool {
        if case .fileClosed(let contents) = self { contents.sequence == sequence } else { false }
    }
}

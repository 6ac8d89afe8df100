import FlotillaStorage
import FlotillaWire
import Testing

/// Tests a sudden growth of the checkpoint (the node state at the start of each log file) beyond the length of a
/// preallocated file, while the disk has no space for another file.
@Suite struct ShortPreparedFileFullDiskTests {
    @Test func `a prepared file that is too short is replaced while another is being prepared`() async throws {
        var settings = TestLog.settings()
        settings.preparedFiles = 2
        let log = try await TestLog(settings: settings)
        await log.write(.serverCreated(Sample.creation(1)))
        log.disk.fail("zero-fill", on: ".tmp", errno: 28)
        var index: UInt64 = 0
        while !log.notices.flatMap({ $0 }).contains(where: { if case .fileClosed = $0 { true } else { false } }) {
            index += 1
            await log.write(Sample.entries(1, index...index, term: 1, body: 15_000))
        }
        // The second file is the current file, the third is prepared, and the preparation of the fourth is retried
        // every second.
        #expect(log.disk.contents(log.path(3)).count == 64 << 10 && log.wanted.map(\.sequence) == [4])
        log.log.append((2...600 as ClosedRange<UInt64>).map { WALRecord.serverCreated(Sample.creation($0)) })
        for _ in 0..<4 { await log.settle() }
        #expect(log.log.status.waitingForFile && log.log.status.diskFull && log.failures.isEmpty)
        #expect(
            log.disk.contents(log.path(3)).isEmpty, "nobody can use the file, and it keeps the room that is missing")
        #expect(log.delays.last == 1_000_000_000, "a full disk is not asked all the time")
        log.disk.heal()
        for _ in 0..<4 { await log.settle() }
        #expect(!log.log.status.waitingForFile && !log.log.status.diskFull)
        #expect(try await recover(log.disk, settings: settings).values.servers.count == 600)
    }
}

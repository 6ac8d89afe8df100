import FlotillaStorage
import FlotillaWire
import Testing

/// Tests a node that was killed before it could delete an obsolete write-ahead log file, and whose disk then can't read
/// that file.
@Suite struct UnreadableReleasedFileTests {
    @Test func `an unreadable log file that is no longer needed does not prevent startup`() async throws {
        let log = try await TestLog()
        await log.write(.serverCreated(Sample.creation(1)))
        var index: UInt64 = 0
        var last: LogIndex?
        while last == nil {
            index += 1
            await log.write(Sample.entries(1, index...index, term: 1, body: 3_000))
            for notice in log.notices.flatMap({ $0 }) {
                if case .fileClosed(let contents) = notice { last = contents.shares[0].last }
            }
        }
        log.holdsFiles = true
        await log.write(.filesReleased(oldest: 2))
        var base = RecoveredBase()
        base.lastIndex = try #require(last)
        base.termRuns = [(1, 1)]
        let disk = MemoryDisk(copying: log.disk)
        disk.disk.fail("read", on: "0000000000000001.wal", errno: 5)
        let node = try await Recovery.run(
            settings: log.settings, nodeID: Sample.nodeID, bases: [Sample.uid(1): base], files: disk.files)
        #expect(node.servers.map(\.table.lastIndex.rawValue) == [index])
    }
}

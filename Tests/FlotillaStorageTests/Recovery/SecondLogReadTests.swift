import FlotillaStorage
import FlotillaWire
import Testing

/// Tests a node that was killed before it could delete an obsolete write-ahead log file, so that recovery reads the
/// remaining files twice.
@Suite struct SecondLogReadTests {
    /// If recovery skipped the unreadable file, the log would reuse that file's batch numbers, and the votes in those
    /// batches would be lost.
    @Test func `a read error in the second pass does not shorten the write-ahead log`() async throws {
        let log = try await TestLog()
        await log.write(.serverCreated(Sample.creation(1)))
        var index: UInt64 = 0
        var closed: [WALFileContents] = []
        while closed.count < 2 {
            index += 1
            await log.write(Sample.entries(1, index...index, term: 1, body: 3_000))
            closed = log.notices.flatMap { $0 }.compactMap { if case .fileClosed(let file) = $0 { file } else { nil } }
        }
        log.holdsFiles = true
        await log.write(.filesReleased(oldest: 2))
        await log.write(Sample.hardState(1, term: 2, vote: 1))
        var base = RecoveredBase()
        base.lastIndex = closed[0].shares[0].last
        base.termRuns = [(1, 1)]
        for name in ["0000000000000002.wal", "0000000000000003.wal"] {
            // Fail each read of the file in turn. The first read fetches only the header.
            for reads in 0...3 {
                let disk = MemoryDisk(copying: log.disk)
                disk.disk.fail("read", on: name, errno: 5, after: reads)
                do {
                    let node = try await Recovery.run(
                        settings: log.settings, nodeID: Sample.nodeID, bases: [Sample.uid(1): base], files: disk.files)
                    #expect(node.servers.map(\.hardState.term) == [2], "\(name) after \(reads) reads")
                    #expect(node.servers.map(\.table.lastIndex.rawValue) == [index], "\(name) after \(reads) reads")
                } catch { #expect(error.cause?.errno == 5 && error.message.contains(name), "\(error)") }
            }
        }
    }
}

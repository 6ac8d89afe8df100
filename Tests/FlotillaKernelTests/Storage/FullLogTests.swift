import FlotillaConsensus
import FlotillaLog
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a write-ahead log that reaches `wal-max-total-bytes` while it retains fewer closed files than
/// `wal-max-files-behind` allows.
@Suite struct FullLogTests {
    /// Closes two write-ahead log files that hold a few entries of the given members, and reports that the log has
    /// reached its size limit.
    private func fill(_ node: KernelFleet.Node, _ servers: [(uid: ServerUID, last: LogIndex)]) {
        let shares = servers.sorted { $0.uid < $1.uid }.map {
            WALFileContents.Share(server: $0.uid, last: $0.last, bytes: 1_000)
        }
        for sequence in UInt64(1)...2 {
            node.kernel.engine.logs.logFilesClosed([WALFileContents(sequence: sequence, shares: shares)])
        }
        #expect(!isReleased(node))
        node.status.limitReached = true
        node.kernel.walCompleted([], status: node.status)
    }

    private func isReleased(_ node: KernelFleet.Node) -> Bool {
        node.log.contains { if case .filesReleased = $0 { true } else { false } }
    }

    @Test func `small members' entries are moved out of the oldest WAL file when the WAL is at its limit`() throws {
        let fleet = try KernelFleet(1)
        try fleet.start("c", on: [1])
        let server = try #require(fleet.server("c", on: 1))
        fill(fleet[1], [(server.uid, server.core.durableIndex)])
        fleet.run(milliseconds: 100)
        #expect(isReleased(fleet[1]))
    }
}

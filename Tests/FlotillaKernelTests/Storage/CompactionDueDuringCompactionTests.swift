import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaLog
@testable import FlotillaStorage

/// Tests a member that takes a new snapshot while it is still compacting its segments for the previous snapshot.
@Suite struct CompactionDueDuringCompactionTests {
    @Test func `a compaction that becomes due during another compaction starts when the first finishes`() throws {
        let fleet = try KernelFleet(1)
        try fleet.start("c", on: [1])
        let node = fleet[1]
        let server = try #require(fleet.server("c", on: 1))
        let client = fleet.client(of: node)
        while server.applied < 9 { _ = client.add(1, to: server.uid) }
        server.log.simulateFlush(of: Samples.segment(of: server.uid, 1...server.applied))
        node.jobs = []
        for index in [5, 8] as [LogIndex] {
            server.log.addWritten(Samples.snapshot(of: server.uid, index))
            node.kernel.engine.floorIsDurable(server, index)
            fleet.settle()
        }
        func compactions() -> [StorageJob] { node.jobs.filter { if case .compact = $0.work { true } else { false } } }
        let first = try #require(compactions().first)
        #expect(compactions().count == 1)
        node.jobs = []
        let outcome = StorageOutcome.Value.compacted(CompactionOutcome())
        node.kernel.engine.jobEnded(StorageOutcome(number: first.number, server: server.uid, result: .success(outcome)))
        fleet.settle()
        #expect(compactions().count == 1, "nothing else may happen to the server for a long time")
    }
}

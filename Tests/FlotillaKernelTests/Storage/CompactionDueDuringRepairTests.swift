import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaLog
@testable import FlotillaStorage

/// Tests a member that takes a snapshot while it scans a segment for corrupted entries. The member then cannot fetch
/// those entries, because the other member is unreachable.
@Suite struct CompactionDueDuringRepairTests {
    @Test func `a due compaction starts as soon as a repair has identified the corrupted entries`() throws {
        let fleet = try KernelFleet(2)
        try fleet.start("c", on: [1, 2])
        let leader = try #require(fleet.leader(of: "c"))
        let node = fleet[leader]
        let server = try #require(fleet.server("c", on: leader))
        let client = fleet.client(of: node)
        for _ in 0..<8 { _ = client.add(1, to: server.uid) }
        #expect(server.applied > 8)
        server.log.simulateFlush(of: Samples.segment(of: server.uid, 1...server.applied))
        node.jobs = []
        #expect(node.kernel.engine.logs.repair(server, segment: 1))
        fleet.settle()
        let search = try #require(node.jobs.first)
        server.log.addWritten(Samples.snapshot(of: server.uid, 8))
        node.kernel.engine.floorIsDurable(server, 8)
        fleet.cut(fleet[1], fleet[2])
        fleet.settle()
        node.jobs = []
        node.kernel.engine.jobEnded(
            StorageOutcome(number: search.number, server: server.uid, result: .success(.examined([9]))))
        fleet.settle()
        #expect(server.log.repair != nil)
        #expect(
            node.jobs.contains { if case .compact = $0.work { true } else { false } },
            "nothing else may happen to the server for a long time")
    }
}

import FlotillaConsensus
import FlotillaLog
import FlotillaMachines
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests the deletion of a cluster in which one member cannot read its entries, and no other member remains to resend
/// them.
@Suite struct CorruptedMemberDeletionTests {
    @Test func `a member with a corrupted entry is deleted with its cluster`() async throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        let files = try await FleetFiles(fleet)
        #expect(await files.put("k", "a value to be damaged"))
        await files.run(milliseconds: 1_000)
        let server = try #require(fleet.server("c", on: 3))
        fleet[3].kernel.engine.logs.flush(server, through: server.core.durableIndex)
        #expect(await files.run { server.log.flushed == server.core.lastIndex })
        fleet.kill(fleet[3])
        files.flipBit(ofEntry: "damaged", of: server.uid, on: 3)
        files.forgetEntries(through: server.core.lastIndex, of: server.uid, on: 3)
        try await files.restart(3)

        // `fleet.run` executes no storage jobs, so node 3 reads nothing from disk until the other members are deleted.
        #expect(fleet.run { fleet.server("c", on: 3)?.core.leader != nil })
        let leader = try #require(fleet.leader(of: "c"))
        guard case .success = fleet[leader].kernel.deleteCluster(named: try ClusterName("c")) else {
            Issue.record("the leader does not delete its cluster")
            return
        }
        fleet.run(milliseconds: 4_000)
        #expect(fleet.server("c", on: 1) == nil && fleet.server("c", on: 2) == nil)
        #expect(fleet.server("c", on: 3)?.core.committedEnd != nil, "it knows of the end, and can't apply it")

        #expect(await files.run(atMost: 30_000) { fleet.server("c", on: 3) == nil })
    }
}

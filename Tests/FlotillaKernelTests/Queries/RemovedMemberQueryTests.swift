import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests queries to a member that was removed from its cluster, and therefore receives no further entries.
@Suite struct RemovedMemberQueryTests {
    @Test func `a removed member rejects queries with notLeader, so that clients try another member`() throws {
        let fleet = try KernelFleet(3)
        fleet.run(milliseconds: 50)
        try fleet.start("c", on: [1, 2, 3])
        let leader = try #require(fleet.leader(of: "c"))
        let number = leader % 3 + 1
        let removed = try #require(fleet.server("c", on: number))
        let client = fleet.client(of: fleet[number])
        let later = AppliedEntry(index: removed.core.lastIndex + 100)
        let early = client.query(removed.uid, .local, after: later)
        _ = try fleet[leader].kernel.removeMember(removed.creation.id, from: removed.creation.clusterName).get()
        #expect(fleet.run { removed.core.isRemoved })
        fleet.settle()
        #expect(client.rejection(early)?.code == .notLeader)
        let late = client.query(removed.uid, .local, after: later)
        #expect(client.rejection(late)?.code == .notLeader)
        // Even a plain local query is rejected, because the removed member's state becomes increasingly stale.
        #expect(client.rejection(client.query(removed.uid, .local))?.code == .notLeader)
    }
}

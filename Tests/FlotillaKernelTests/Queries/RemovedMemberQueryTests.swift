import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaKernel

/// Queries to a server that was removed from its cluster. It hears of no further entries.
@Suite struct RemovedMemberQueryTests {
    @Test func `a query that waits for an entry in vain is refused, so that its client asks a member`() throws {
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
        // What it has would get older for ever.
        #expect(client.rejection(client.query(removed.uid, .local))?.code == .notLeader)
    }
}

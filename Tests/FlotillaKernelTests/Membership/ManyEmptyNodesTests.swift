import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a large fleet in which more nodes have empty data directories than one frame can list.
@Suite struct ManyEmptyNodesTests {
    @Test func `an oversized list of empty nodes is truncated, so the peers stay connected`() throws {
        let fleet = try KernelFleet(2)
        fleet.run(milliseconds: 50)
        let peer = try #require(fleet[2].kernel.peersByID[fleet[1].id])
        // Set the list directly and reconnect immediately, because the next periodic check overwrites the list within a
        // second.
        fleet[1].kernel.emptyNodes = try (1...Limits.nodesPerPage + 1).map { try NodeName("empty\($0)") }
        fleet.cut(fleet[1], fleet[2])
        fleet.heal()
        fleet.run(milliseconds: 500)
        #expect(peer.isUp && peer.fleet.emptyNodes.count == Limits.nodesPerPage)
    }
}

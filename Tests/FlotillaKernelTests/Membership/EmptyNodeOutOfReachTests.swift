import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a node that restarts with an empty data directory and a wrong advertised address. The node can connect to the
/// other nodes, but they cannot connect to it.
@Suite struct EmptyNodeOutOfReachTests {
    @Test func `an empty node with an unreachable address is logged once, and is dialled only rarely`() throws {
        let fleet = try KernelFleet(3)
        fleet.run(milliseconds: 50)
        try fleet.start("c", on: [1, 2, 3])
        fleet.kill(fleet[3])
        fleet.run(milliseconds: 1_000)
        fleet.closedAddresses = [fleet[3].address]
        try fleet.wipe(fleet[3], as: NodeID(high: 9, low: 3))
        fleet.run(milliseconds: 3_000)
        let client = fleet.client(of: fleet[1])
        #expect(client.response(client.ask(.rebuildNode(fleet[3].name))) == .done)
        let before = fleet[1].kernel.engine.dialNumber
        fleet.run(milliseconds: 50_000)
        #expect(fleet[1].kernel.engine.dialNumber - before <= 5)
        let event = KernelEvent.engine(.emptyNodeIsOutOfReach(fleet[3].name, fleet[3].address))
        #expect(fleet[1].events.count { $0 == event } == 1)
        // Once the node can be reached, its member is replaced.
        fleet.closedAddresses = []
        #expect(fleet.run(atMost: 70_000) { fleet.server("c", on: 3) != nil })
    }
}

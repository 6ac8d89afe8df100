import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a node that restarts with an empty data directory, and therefore has a new node ID under its old name.
@Suite struct ReplacedNodeTests {
    @Test(arguments: [NodeID(high: 0, low: 1), NodeID(high: .max, low: 1)])
    func `a reused node name resolves to the node last heard from, even if disconnected`(new: NodeID) throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        fleet.kill(fleet[1])
        try fleet.wipe(fleet[1], as: new)
        fleet.run(milliseconds: 2_000)
        // Restart node 2, so that it recovers both IDs of node 1 from its records in no particular order.
        fleet.kill(fleet[2])
        try fleet.restart(fleet[2])
        fleet.run(milliseconds: 2_000)
        fleet.cut(fleet[1], fleet[2])
        fleet.run(milliseconds: 2_000)
        #expect(try fleet[2].kernel.findNode(fleet[1].name).0 == new)
    }

    /// The first run on the outdated copy has the same incarnation number as a run that the other nodes know, but a
    /// different random run number.
    @Test func `a node detects a peer's outdated data directory even after its own restart`() throws {
        let fleet = try KernelFleet(3)
        let node = fleet[3]
        fleet.run(milliseconds: 500)
        fleet.kill(node)
        let copy = node.log
        fleet.starts[node.name] = (71, 0)
        try fleet.restart(node)
        #expect(fleet.run { fleet[2].kernel.peersByID[node.id]?.isUp == true })
        fleet.kill(node)
        fleet.kill(fleet[2])
        try fleet.restart(fleet[2])
        node.log = copy
        node.incarnation = Incarnation(1)
        fleet.starts[node.name] = (72, 0)
        try fleet.restart(node)
        fleet.run(milliseconds: 500)
        #expect(
            fleet[2].events.contains { event in
                if case .engine(.peerHasForgotten(node.name, _)) = event { true } else { false }
            })
        #expect(fleet[2].kernel.peersByID[node.id]?.isUp == false)
    }
}

import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a connection that is reset on one node without the other node noticing, as happens when a router drops the
/// connection's state.
@Suite struct HalfOpenConnectionTests {
    private func reset(_ node: KernelFleet.Node, to other: KernelFleet.Node) {
        for (link, wire) in node.wires {
            guard case .node(let target, _) = wire.to, target === other else { continue }
            node.wires[link] = nil
            node.kernel.engine.closed(link, reason: "connection reset")
        }
    }

    @Test(arguments: [(1, 3), (3, 1)])
    func `both nodes switch to a new connection after a one-sided reset`(near: Int, far: Int) throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        fleet.run(milliseconds: 1_000)
        reset(fleet[near], to: fleet[far])
        fleet.run(milliseconds: 5_000)
        // Kill node 2, so that the cluster's majority depends on the connection between nodes 1 and 3.
        fleet.kill(fleet[2])
        fleet.run(milliseconds: 3_000)
        let leader = try #require(fleet.leader(of: "c"), "two of three are connected, and nobody leads")
        #expect(try fleet.add(1, at: leader) == 1)
    }
}

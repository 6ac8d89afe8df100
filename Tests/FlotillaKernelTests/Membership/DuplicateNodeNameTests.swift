import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a second node that is started with the name of an existing node. The existing node is still running, but is
/// partitioned from the leader's node.
@Suite struct DuplicateNodeNameTests {
    @Test func `a member is not replaced while the other voters can still reach its node`() throws {
        var configuration = KernelConfiguration()
        configuration.rebuildAfter = .seconds(20)
        let fleet = try KernelFleet(3, configuration: configuration)
        fleet.run(milliseconds: 50)
        try fleet.start("c", on: [1, 2, 3])
        let leader = fleet[try #require(fleet.leader(of: "c"))]
        let unheard = try #require(fleet.nodes.first(where: { $0 !== leader }))

        let second = Hello.Node(
            id: NodeID(high: 9, low: 9), name: unheard.name, incarnation: Incarnation(1),
            address: NodeAddress(host: "host", port: 9))
        fleet.nodes.append(
            KernelFleet.Node(
                name: second.name, id: second.id, address: second.address,
                kernel: try fleet.makeKernel(second, RecoveredNode(nodeID: second.id), 3)))
        fleet.delay = { from, to in
            (from === leader && to === unheard) || (from === unheard && to === leader) ? nil : Duration.zero
        }
        fleet.run(milliseconds: 60_000)
        let server = try #require(leader.kernel.servers[try ClusterName("c")])
        #expect(server.core.role == .leader && server.core.configuration.voters.contains { $0.nodeID == unheard.id })
    }
}

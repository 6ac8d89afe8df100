import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a node that has lost its data directory while the cluster also has a new member that another node refuses to
/// host.
@Suite struct EmptyNodeBesideRefusedMemberTests {
    @Test func `a member on a wiped node is replaced although another new member was rejected`() throws {
        var configuration = KernelConfiguration()
        configuration.rebuildAfter = .seconds(20)
        let fleet = try KernelFleet(4, configuration: configuration)
        try fleet.start("c", on: [1, 2, 3])
        // Give node 4 another cluster with the same name, so that the node rejects the new member.
        try fleet.start("c", on: [4])
        let leader = try #require(fleet.leader(of: "c"))
        let server = try #require(fleet.server("c", on: leader))
        _ = try fleet[leader].kernel.addMember(
            to: server.creation.clusterName, on: fleet[4].name, role: .promotable(target: .zero)
        ).get()
        fleet.run(milliseconds: 3_000)
        try #require(server.fleet.loggedRefusals[fleet[4].name] != nil, "not as planned")

        let empty = fleet[leader % 3 + 1]
        fleet.kill(empty)
        fleet.run(milliseconds: 1_000)
        try fleet.wipe(empty, as: NodeID(high: 9, low: 9))
        let id = empty.id
        #expect(
            fleet.run(atMost: 60_000) { server.core.committedConfiguration.voters.contains { $0.nodeID == id } },
            "two of three copies are left for good")
    }
}

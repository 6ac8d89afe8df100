import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a five-member cluster in which one member is stopped, and another member has just crashed without being
/// detected yet.
@Suite struct RemovalWithStoppedMemberTests {
    @Test func `a member is not removed if one of the other four voters is stopped and another is dead`() throws {
        let fleet = try KernelFleet(5)
        try fleet.start("c", on: [1, 2, 3, 4, 5])
        let leader = try #require(fleet.leader(of: "c"))
        let others = (1...5).filter { $0 != leader }
        let (stopped, silent, well) = (others[0], others[1], others[2])
        let server = try #require(fleet.server("c", on: leader))
        let client = fleet.client(of: fleet[leader])
        fleet.run(milliseconds: 1_000)
        #expect(fleet[stopped].kernel.stopServer(of: try ClusterName("c")) == nil)
        fleet.run(milliseconds: 1_000)
        try #require(fleet.leader(of: "c") == leader)

        fleet.vanish(fleet[silent])
        let id = ServerID(cluster: try ClusterName("c"), node: fleet[well].name)
        let asked = client.ask(.changeMembers(server.uid, .remove(id), waits: true, timeoutMilliseconds: 5_000))
        _ = fleet.run { client.response(asked) != nil }
        if case .error(let error)? = client.response(asked) {
            #expect(error.code == .clusterChangeNotPermitted, "\(error)")
        } else {
            Issue.record("two of the four that are left live")
        }
        fleet.run(milliseconds: 10_000)
        #expect(server.core.configuration.voters.count == 5)
        #expect(
            client.number(client.add(1, to: server.uid)[0]) == 1, "three of five live, and nobody can lead any more")
    }
}

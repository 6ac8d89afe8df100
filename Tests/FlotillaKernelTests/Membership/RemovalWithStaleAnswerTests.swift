import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a three-member cluster in which one follower crashes. That follower's earlier responses are still in transit
/// when a client asks to remove the other follower.
@Suite struct RemovalWithStaleAnswerTests {
    @Test(arguments: [0, 300])
    func `responses sent before a removal request do not prove that a voter is alive`(milliseconds: Int) throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        let leader = try #require(fleet.leader(of: "c"))
        let well = leader % 3 + 1
        let silent = 6 - leader - well
        let server = try #require(fleet.server("c", on: leader))
        let client = fleet.client(of: fleet[leader])
        let (leading, dying) = (fleet[leader], fleet[silent])
        var isDead = false
        fleet.delay = { from, to in
            if isDead, from === dying || to === dying { return nil }
            if from === dying, to === leading { return Duration.milliseconds(milliseconds) }
            return Duration.zero
        }
        fleet.run(milliseconds: 3_000)
        try #require(fleet.leader(of: "c") == leader)

        isDead = true
        let id = ServerID(cluster: try ClusterName("c"), node: fleet[well].name)
        let asked = client.ask(.changeMembers(server.uid, .remove(id), waits: true, timeoutMilliseconds: 5_000))
        _ = fleet.run { client.response(asked) != nil }
        if case .error(let error)? = client.response(asked) {
            #expect(error.code == .clusterChangeNotPermitted, "\(error)")
        } else {
            Issue.record("a majority of those that are left does not live")
        }
        fleet.run(milliseconds: 10_000)
        #expect(server.core.configuration.voters.count == 3)
        #expect(
            client.number(client.add(1, to: server.uid)[0]) == 1,
            "two of three members run, and no leader can be elected")
    }
}

import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a client that asks to promote a non-voter while the non-voter is stopped.
@Suite struct PromotionOfStoppedMemberTests {
    @Test(arguments: [false, true])
    func `a failed promotion does not remove the existing non-voter`(changesLeader: Bool) throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2])
        let name = try ClusterName("c")
        var leader = try #require(fleet.leader(of: "c"))
        var client = fleet.client(of: fleet[leader])
        var server = try #require(fleet.server("c", on: leader))
        let first = client.ask(
            .changeMembers(server.uid, .add(on: fleet[3].name, .nonVoter), waits: true, timeoutMilliseconds: 5_000))
        #expect(fleet.run { client.response(first) != nil })
        #expect(client.number(client.add(1, to: server.uid)[0]) == 1)
        fleet.run(milliseconds: 1_000)
        let member = try #require(fleet.server("c", on: 3)).uid
        #expect(fleet.server("c", on: 3)?.applied == server.applied)
        #expect(fleet[3].kernel.stopServer(of: name) == nil)
        if changesLeader {
            client.ask(
                .transferLeadership(server.uid, to: fleet[3 - leader].name, timeoutMilliseconds: 1_000))
            fleet.run(milliseconds: 1_000)
            leader = try #require(fleet.leader(of: "c"))
            client = fleet.client(of: fleet[leader])
            server = try #require(fleet.server("c", on: leader))
        }
        fleet.run(milliseconds: 2_000)
        let change = client.ask(
            .changeMembers(server.uid, .add(on: fleet[3].name, .voter), waits: true, timeoutMilliseconds: 5_000))
        fleet.run(milliseconds: 6_000)
        #expect(client.response(change) != nil)
        #expect(server.core.configuration.member(member) != nil, "it was a member before, and is none any more")
        #expect(fleet[3].kernel.startServer(of: name) == nil)
        fleet.run(milliseconds: 5_000)
        #expect(server.core.configuration.isVoter(member))
    }
}

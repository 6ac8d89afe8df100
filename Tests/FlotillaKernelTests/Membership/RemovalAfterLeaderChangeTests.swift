import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a removal that is waiting while leadership is transferred to another member and back.
@Suite struct RemovalAfterLeaderChangeTests {
    @Test func `a removal needs acknowledgements from the remaining voters in the current term`() throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        let leader = try #require(fleet.leader(of: "c"))
        let well = leader % 3 + 1
        let sick = 6 - leader - well
        let server = try #require(fleet.server("c", on: leader))
        let other = try #require(fleet.server("c", on: well))
        let client = fleet.client(of: fleet[leader])
        fleet.run(milliseconds: 1_000)
        fleet[sick].hasPromptDisk = false
        #expect(client.number(client.add(1, to: server.uid)[0]) == 1)
        fleet.run(milliseconds: 3_000)
        try #require(fleet.leader(of: "c") == leader)

        let id = ServerID(cluster: try ClusterName("c"), node: fleet[well].name)
        let asked = client.ask(.changeMembers(server.uid, .remove(id), waits: true, timeoutMilliseconds: 5_000))
        // Transfer leadership away and back without advancing the clock, so that no periodic check of the waiting
        // removal runs in between.
        fleet[leader].kernel.transferLeadership(of: server, to: other.uid)
        fleet.settle()
        try #require(other.core.role == .leader, "not as planned")
        fleet[well].kernel.transferLeadership(of: other, to: server.uid)
        fleet.settle()
        try #require(server.core.role == .leader && server.core.readyToServe, "not as planned")

        _ = fleet.run { client.response(asked) != nil }
        _ = fleet.run(atMost: 15_000) { fleet[sick].failure != nil }
        fleet.kill(fleet[sick])
        fleet.run(milliseconds: 10_000)
        #expect(server.core.configuration.voters.count == 3)
        let next = try #require(fleet.leader(of: "c"), "two of three are well, and nobody can lead any more")
        let successor = try #require(fleet.server("c", on: next))
        let last = fleet.client(of: fleet[next])
        #expect(last.number(last.add(1, to: successor.uid)[0]) == 2)
    }
}

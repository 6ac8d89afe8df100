import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests the log output when a node rejects a member, and the leader repeats its request every second.
@Suite struct RefusedMemberWarningTests {
    @Test func `the reason why a node rejects a member is logged once, not every second`() throws {
        let fleet = try KernelFleet(2)
        fleet.run(milliseconds: 50)
        let name = try ClusterName("c")
        try fleet.start("c", on: [1])
        // Give node 2 another cluster with the same name, so that the node rejects the member.
        try fleet.start("c", on: [2])
        _ = try fleet[1].kernel.addMember(to: name, on: fleet[2].name, role: .nonVoter).get()
        fleet.run(milliseconds: 20_000)
        #expect(fleet[1].events.count { if case .memberRefused(name, _, _) = $0 { true } else { false } } == 1)
    }

    @Test func `a leader does not claim that a stopped member has lost its data`() throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        #expect(try fleet.add(1, at: 1) == 1)
        #expect(fleet[2].kernel.stopServer(of: try ClusterName("c")) == nil)
        #expect(try fleet.add(1, at: 1) == 2)
        let leader = try #require(fleet.server("c", on: 1))
        #expect(fleet.run { leader.fleet.loggedRefusals[fleet[2].name] != nil })
        #expect(leader.fleet.loggedRefusals[fleet[2].name]?.contains("stopped") == true)
    }
}

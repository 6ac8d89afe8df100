import FlotillaConsensus
import FlotillaMachine
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests nodes that are drained, or that host leaders only as a last resort.
@Suite struct DrainAndLeaderPreferenceTests {
    private let fleet: KernelFleet

    init() throws {
        fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
    }

    private func transfer(to number: Int) throws -> ClientResponse? {
        let (server, node) = try fleet.servingLeader()
        return fleet.ask(.transferLeadership(server.uid, to: fleet[number].name, timeoutMilliseconds: 2_000), at: node)
    }

    private func drain(_ number: Int, _ isDrained: Bool = true) {
        #expect(fleet.ask(.fleet(.drainNode(isDrained)), at: number) == .done)
    }

    @Test(arguments: [true, false])
    func `transfers to a drained node fail until it is undrained or restarted`(restarts: Bool) throws {
        drain(2)
        #expect(try transfer(to: 2)?.failure?.code == .refused)
        if restarts { try fleet.restart(2) } else { drain(2, false) }
        fleet.run(milliseconds: 500)
        #expect(try transfer(to: 2) == .done)
    }

    @Test func `a drain expires automatically after ten minutes`() throws {
        let fleet = try KernelFleet(1)
        #expect(fleet.ask(.fleet(.drainNode(true)), at: 1) == .done)
        fleet.now = fleet.now + .seconds(598)
        fleet.run(milliseconds: 1_000)
        #expect(fleet[1].kernel.willingness == .drained)
        #expect(fleet.run(atMost: 2_500) { fleet[1].kernel.willingness == .willing })
    }

    @Test(arguments: [2, 3])
    func `an election prefers a node that is not drained`(drained: Int) throws {
        drain(drained)
        for _ in 0..<4 {
            fleet.kill(fleet[1])
            #expect(try fleet.servingLeader().node == 5 - drained)
            try fleet.restart(fleet[1])
            fleet.run(milliseconds: 500)
            #expect(try transfer(to: 1) == .done)
        }
    }

    @Test func `a member on a drained node becomes leader if no other member has a complete log`() throws {
        drain(2)
        fleet.kill(fleet[3])
        #expect(try fleet.add(1, at: 1) == 1)
        fleet.kill(fleet[1])
        try fleet.restart(fleet[3])
        #expect(try fleet.servingLeader().node == 2)
    }

    @Test func `a last-resort node keeps leadership only until another member can become leader`() throws {
        try fleet.restart(2) { $0.leadsAsLastResort = true }
        fleet.run(milliseconds: 500)
        #expect(try transfer(to: 2)?.failure?.code == .refused)
        fleet.kill(fleet[3])
        #expect(try fleet.add(1, at: 1) == 1)
        fleet.kill(fleet[1])
        try fleet.restart(fleet[3])
        #expect(try fleet.servingLeader().node == 2)
        #expect(try fleet.run { fleet.leader(of: "c") == 3 } && fleet.add(1, at: 3) == 2)
    }

    @Test func `a last-resort node does not transfer leadership to a halted member`() throws {
        for number in 1...2 { try fleet.restart(number) { $0.leadsAsLastResort = true } }
        let halted = try #require(fleet.server("c", on: 3))
        fleet[3].kernel.engine.halt(
            halted, MachineFailure(index: halted.applied.next, message: "it has failed"), isLocal: true)
        fleet.run(milliseconds: 5_000)
        let leader = try fleet.servingLeader()
        let term = leader.server.core.term
        fleet.run(milliseconds: 8_000)
        #expect(leader.node != 3 && leader.server.core.term == term)
    }
}

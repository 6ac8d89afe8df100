import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests nodes that return after a shrink has excluded their members and `node forget` has removed them from the fleet.
@Suite struct ForgottenSideTests {
    private let fleet: KernelFleet

    init() throws {
        fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        #expect(try fleet.add(1, at: 1) == 1)
        for number in 2...3 { fleet.kill(fleet[number]) }
        try goOnAlone(1, forgetting: [2, 3])
        #expect(try fleet.add(1, at: 1) == 2)
    }

    private func goOnAlone(_ number: Int, forgetting others: [Int]) throws {
        fleet.run(milliseconds: 1_500)
        #expect(
            fleet.ask(.controlServer(try ClusterName("c"), .shrink, timeoutMilliseconds: 5_000), at: number) == .done)
        #expect(fleet.run { fleet.server("c", on: number)?.core.membershipRefusal == nil })
        for other in others { #expect(fleet.forget(other, at: number) == .done) }
    }

    private func expectNoService(from number: Int, term: Term) {
        let kernel = fleet[number].kernel
        #expect(kernel.isForgotten && fleet[number].events.contains(.forgottenByFleet))
        #expect(fleet.client(of: fleet[number]).hellos == 0)
        #expect(
            kernel.servers.runningCount == 0 && kernel.servers.stopped.map(\.core.term) == [term], "nothing is deleted")
    }

    /// - Parameter delay: the network delay to the surviving node, in milliseconds. Frames between the two forgotten
    ///   nodes are not delayed.
    @Test(arguments: [0, 600])
    func `forgotten nodes elect no leader and serve no clients`(delay: Int) throws {
        fleet.delay = { [fleet] _, to in .milliseconds(to === fleet[1] ? delay : 0) }
        for number in 2...3 { try fleet.restart(fleet[number]) }
        fleet.run(milliseconds: 3_000)
        for number in 2...3 { expectNoService(from: number, term: 1) }
        #expect(try fleet.add(1, at: 1) == 3)
    }

    @Test func `a node still knows after a restart that it was forgotten`() throws {
        for number in 2...3 { try fleet.restart(fleet[number]) }
        fleet.run(milliseconds: 200)
        fleet.kill(fleet[1])
        for number in 2...3 {
            fleet[number].events = []
            try fleet.restart(number)
        }
        fleet.run(milliseconds: 3_000)
        for number in 2...3 { expectNoService(from: number, term: 1) }
    }

    @Test func `forgotten nodes that have elected a leader stop as soon as they reach the fleet`() throws {
        for number in 2...3 {
            fleet.cut(fleet[1], fleet[number])
            try fleet.restart(fleet[number])
        }
        #expect(fleet.run { (2...3).allSatisfy { fleet.server("c", on: $0)?.core.leader != nil } })
        let (client, server) = (fleet.client(of: fleet[2]), try #require(fleet.server("c", on: 2)))
        fleet.heal()
        #expect(fleet.run { fleet.hosts == [1] && (2...3).allSatisfy { !fleet[$0].kernel.servers.stopped.isEmpty } })
        #expect(client.link.map { fleet[2].kernel.engine.links[$0] == nil } == true)
        for number in 2...3 { expectNoService(from: number, term: server.core.term) }
    }

    @Test func `two nodes that have forgotten each other both keep running separately`() throws {
        fleet.cut(fleet[1], fleet[2])
        try fleet.restart(fleet[2])
        try goOnAlone(2, forgetting: [1])
        fleet.heal()
        for number in 1...2 { try fleet.restart(number) }
        fleet.run(milliseconds: 3_000)
        #expect(fleet[1].kernel.engine.counters.refusedConnections > 0 && !fleet.sees(1, 2))
        #expect(try fleet.add(1, at: 1) == 3 && fleet.add(1, at: 2) == 2)
    }

    @Test func `a starting node delays elections by at most a second for an unresponsive peer`() throws {
        let fleet = try KernelFleet(2)
        try fleet.start("c", on: [1])
        fleet.delay = { _, _ in nil }
        try fleet.restart(1)
        fleet.run(milliseconds: 900)
        #expect(fleet.leader(of: "c") == nil)
        #expect(fleet.run(atMost: 200) { fleet.leader(of: "c") == 1 })
        fleet.kill(fleet[2])
        try fleet.restart(1)
        #expect(fleet.run(atMost: 150) { fleet.leader(of: "c") == 1 }, "a refused connection ends the wait")
    }
}

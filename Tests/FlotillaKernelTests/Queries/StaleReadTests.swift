import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a follower whose confirmation of a read arrives so late that the same member has become leader again in a
/// later term. All connections deliver messages in order.
@Suite struct StaleReadTests {
    @Test func `a consistent query always sees everything that was acknowledged before it`() throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        #expect(fleet.leader(of: "c") == 1)
        let (n1, n2, n3) = (fleet[1], fleet[2], fleet[3])
        let servers = try (1...3).map { try #require(fleet.server("c", on: $0)) }
        let (one, three) = (fleet.client(of: n1), fleet.client(of: n3))
        #expect(one.number(one.add(1, to: servers[0].uid)[0]) == 1)

        // Slow the connection between nodes 1 and 2 gradually, so that neither node suspects the other.
        var slow = Duration.zero
        var (isHeardBy2, isHeardBy3) = (true, true)
        fleet.delay = { from, to in
            if from === n1, to === n2 { return isHeardBy2 ? slow : nil }
            if from === n2, to === n1 { return slow * 3 / 4 }
            if from === n1 && to === n3 || from === n3 && to === n1 { return isHeardBy3 ? .zero : nil }
            return .zero
        }
        while slow < .milliseconds(1_300) {
            slow += .milliseconds(20)
            fleet.run(milliseconds: 100)
        }
        fleet.run(milliseconds: 3_000)
        #expect(fleet.leader(of: "c") == 1)
        let start = fleet.now
        func at(_ milliseconds: Int) {
            while fleet.now < start + .milliseconds(milliseconds) { fleet.run(milliseconds: 5) }
        }

        // Send a query to node 1. Node 3 confirms the leader immediately, while the request to node 2 is still in
        // transit.
        let first = one.query(servers[0].uid, .consistent)
        #expect(one.number(first) == 1)
        // Transfer leadership to node 3 and back to node 1.
        _ = one.ask(.transferLeadership(servers[0].uid, to: n3.name, timeoutMilliseconds: 1_000))
        at(20)
        _ = three.ask(.transferLeadership(servers[2].uid, to: n1.name, timeoutMilliseconds: 1_000))
        at(40)
        // Drop all further messages from node 1 to node 2, and later also partition node 1 from node 3.
        at(100)
        isHeardBy2 = false
        at(1_450)
        isHeardBy3 = false
        #expect(fleet.run(atMost: 3_000) { servers[2].core.role == .leader || servers[1].core.role == .leader })
        let next = servers[2].core.role == .leader ? 3 : 2
        let client = next == 3 ? three : fleet.client(of: n2)
        let sum = client.add(100, to: servers[next - 1].uid)[0]
        #expect(fleet.run(atMost: 1_000) { client.number(sum) != nil })
        let query = one.query(servers[0].uid, .consistent)
        _ = fleet.run(atMost: 3_000) { one.number(query) != nil || one.rejection(query) != nil }
        #expect(one.number(query) != 1)
    }
}

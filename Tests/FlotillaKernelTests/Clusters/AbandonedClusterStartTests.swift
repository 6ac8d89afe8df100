import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaKernel

/// A client asks two nodes, one after the other, to start the same cluster, and the first one gives up.
@Suite struct AbandonedClusterStartTests {
    /// The order of the nodes gives the members other identities, as a node does that only one of the two has met.
    @Test func `a server of an attempt with other members gives way to the attempt that has a leader`() throws {
        let fleet = try KernelFleet(3)
        fleet.run(milliseconds: 500)
        for number in [1, 3] { fleet.cut(fleet[2], fleet[number]) }
        _ = try fleet.beginStart(id: 1, on: [2, 1, 3], .named)
        fleet.run(milliseconds: 100)
        try fleet.restart(2)
        let loser = try #require(fleet.server("c", on: 2)).uid
        #expect(try fleet.tryStart(id: 1, on: [1, 2, 3], .named)?.started != nil)
        fleet.heal()
        #expect(fleet.run(atMost: 30_000) { fleet.isWhole(on: [1, 2, 3]) })
        #expect(fleet.server("c", on: 2)?.uid != loser)
    }

    private func ask(_ number: Int, of fleet: KernelFleet, within milliseconds: UInt32) throws -> ClientResponse? {
        let client = fleet.client(of: fleet[number])
        let request = ClientRequest.StartCluster(
            cluster: ClusterID(high: 1, low: 1), name: try ClusterName("c"), machine: "counter",
            machineConfiguration: ByteBuffer(), nodes: fleet.nodes.map(\.name), timeoutMilliseconds: milliseconds)
        let number = client.ask(.startCluster(request))
        fleet.run(milliseconds: 1_000)
        return client.response(number)
    }

    /// Node 1 can reach none or one of the others. The client asks it first, loses its connection, and asks node 3 with
    /// what is left of its five seconds, as `FlotillaClient.startCluster` does.
    @Test(arguments: [(3, [Int]()), (5, [2])])
    func `a node that gives up a start deletes nothing that another node has started`(
        count: Int, reached: [Int]
    ) throws {
        let fleet = try KernelFleet(count)
        fleet.run(milliseconds: 200)
        for other in 2...count where !reached.contains(other) { fleet.cut(fleet[1], fleet[other]) }
        #expect(try ask(1, of: fleet, within: 5_000) == nil)
        guard case .clusterStarted? = try ask(3, of: fleet, within: 4_000) else {
            Issue.record("a majority runs, and elects nobody in a second")
            return
        }
        // Node 1 gives up.
        fleet.run(milliseconds: 3_500)
        fleet.heal()
        fleet.run(milliseconds: 30_000)
        #expect((1...count).allSatisfy { fleet.server("c", on: $0)?.core.leader != nil })
    }

    /// In the second case the record is of an earlier release, which does not say that a start was given up. One member
    /// was down meanwhile.
    @Test(arguments: [false, true])
    func `members left by an abandoned start are deleted`(isOldRecord: Bool) throws {
        let fleet = try KernelFleet(3)
        fleet.run(milliseconds: 200)
        // Nodes 1 and 3 can't reach each other. Node 2 creates its server and is killed before it can answer.
        fleet.cut(fleet[1], fleet[3])
        fleet[2].hasPromptDisk = false
        let client = fleet.client(of: fleet[1])
        let asked = client.ask(
            .startCluster(
                ClientRequest.StartCluster(
                    cluster: ClusterID(high: 1, low: 1), name: try ClusterName("c"), machine: "counter",
                    machineConfiguration: ByteBuffer(), nodes: fleet.nodes.map(\.name), timeoutMilliseconds: 2_000)))
        fleet.run(milliseconds: 300)
        // The server's record is on disk, and the answer is never sent.
        fleet[2].log += fleet[2].unsynced
        fleet.kill(fleet[2])
        fleet.run(milliseconds: 3_000)
        #expect(client.response(asked) != nil)
        #expect(fleet.server("c", on: 1) == nil)
        if isOldRecord {
            fleet.kill(fleet[1])
            fleet[1].log = fleet[1].log.map { record in
                if case .serverDeleted(let uid, let cluster, index: let index, term: _) = record {
                    return .serverDeleted(uid, cluster, index: index, term: .zero)
                }
                return record
            }
            try fleet.restart(fleet[1])
        }
        fleet[2].hasPromptDisk = true
        try fleet.restart(fleet[2])
        fleet.heal()
        fleet.run(milliseconds: 60_000)
        let left = (1...3).filter { fleet.server("c", on: $0) != nil }
        #expect(left == [], "its client was told that it was not formed")
    }

    /// One member gives another its pre-vote, and hears that the start was given up before it is asked for its vote.
    @Test func `a member that has campaigned goes once a majority has given the start up`() throws {
        let fleet = try KernelFleet(3)
        fleet.run(milliseconds: 500)
        for number in 2...3 { fleet[number].hasPromptDisk = false }
        let start = try fleet.beginStart(id: 1, on: [1, 2, 3], .named)
        for number in 2...3 {
            fleet.cut(fleet[1], fleet[number])
            fleet[number].hasPromptDisk = true
            fleet.sync(fleet[number])
        }
        fleet.delay = { _, _ in nil }
        try #require(fleet.answer(to: start)?.failure?.code == .clusterNotFormed)
        fleet.delay = { _, _ in .milliseconds(50) }
        try #require(fleet.run { (2...3).contains { fleet.server("c", on: $0)?.core.role == .candidate } })
        fleet.cut(fleet[2], fleet[3])
        for number in 2...3 { fleet.heal(fleet[1], fleet[number]) }
        try #require(fleet.run { fleet.hosts.count == 1 })
        fleet.heal()
        #expect(fleet.run { fleet.hosts == [] })
    }
}

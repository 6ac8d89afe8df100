import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests cluster starts that their coordinator abandons, including when the client retries the same start on another
/// node.
@Suite struct AbandonedClusterStartTests {
    /// Listing the nodes in a different order yields different member IDs, as happens when only one coordinator knows
    /// one of the nodes.
    @Test func `a member of a competing start attempt is replaced by the attempt that has a leader`() throws {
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

    /// Node 1 cannot reach a majority. The client asks node 1 first, loses its connection, and then asks node 3 with
    /// the rest of its five-second timeout, as `FlotillaClient.startCluster` does.
    @Test(arguments: [(3, [Int]()), (5, [2])])
    func `a node that abandons a start does not delete the cluster that another node has started`(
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
        // Wait until node 1 abandons its attempt.
        fleet.run(milliseconds: 3_500)
        fleet.heal()
        fleet.run(milliseconds: 30_000)
        #expect((1...count).allSatisfy { fleet.server("c", on: $0)?.core.leader != nil })
    }

    /// If `isOldRecord` is set, the tombstone has the format of an earlier release, which does not record that a start
    /// was abandoned. One member is down while the start is abandoned.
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
        // Make the member's creation record durable, but kill node 2 before it replies.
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

    /// One member grants another member its pre-vote, and learns that the start was abandoned before the vote request
    /// arrives.
    @Test func `a member that has campaigned is deleted once a majority has abandoned the start`() throws {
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

import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests two unfinished attempts to start the same cluster with different member IDs. The IDs differ if only one of the
/// two coordinators has been connected to all members' nodes.
@Suite struct CompetingAttemptTests {
    /// Returns a fleet of four nodes, in which each group of nodes hosts the members of a separate attempt to start the
    /// same cluster.
    private func fleet(withAttemptsOn groups: [[Int]], unmetByFirst: Int? = nil) throws -> KernelFleet {
        let fleet = try KernelFleet(4)
        fleet.run(milliseconds: 50)
        let name = try ClusterName("c")
        for (attempt, numbers) in groups.enumerated() {
            let members = fleet.nodes.enumerated().map { index, node in
                let isUnmet = attempt == 0 && index + 1 == unmetByFirst
                return Member(
                    id: ServerID(cluster: name, node: node.name),
                    uid: ServerUID(high: UInt64(attempt + 1), low: UInt64(index)),
                    nodeID: isUnmet ? NodeID(placeholderFor: node.name) : node.id, address: node.address)
            }
            let request = PeerMessage.StartServer(
                cluster: ClusterID(high: 1, low: 1), name: name, machine: "counter",
                machineConfiguration: ByteBuffer(), initial: ClusterConfiguration(members: members), createdAt: .max)
            for number in numbers { _ = try fleet[number].kernel.createServer(request) }
        }
        fleet.settle()
        return fleet
    }

    @Test(arguments: [[[1, 2], [3, 4]], [[1], [2], [3, 4]]])
    func `a repeated request frees the name if no attempt has a majority`(groups: [[Int]]) throws {
        let fleet = try fleet(withAttemptsOn: groups)
        #expect(try fleet.tryStart(id: 1, on: [1, 2, 3, 4], .named)?.failure?.code == .clusterNotFormed)
        #expect(fleet.run { fleet.hosts.isEmpty })
        #expect(try fleet.tryStart(id: 2, on: [1, 2, 3, 4], .named)?.started?.notStarted == [])
    }

    @Test func `a placeholder for an unknown node does not count towards an attempt's majority`() throws {
        let fleet = try fleet(withAttemptsOn: [[1, 2], [3, 4]], unmetByFirst: 4)
        #expect(try fleet.tryStart(id: 1, on: [1, 2, 3, 4], .named)?.failure?.code == .clusterNotFormed)
        #expect(try fleet.tryStart(id: 2, on: [1, 2, 3, 4], .named)?.started != nil)
    }

    @Test func `a node that cannot reach the leader of the other attempt does not abandon the cluster`() throws {
        let fleet = try fleet(withAttemptsOn: [[1], [2, 3, 4]])
        fleet.cut(fleet[1], fleet[2])
        let loser = try fleet.beginStart(id: 1, on: [1, 2, 3, 4], .named)
        try #require(fleet.run { fleet[1].kernel.starts.values.first?.refusals.count == 2 })
        try #require(try fleet.tryStart(id: 1, on: [2, 1, 3, 4], .named)?.started != nil)
        #expect(try fleet.add(7, at: 2) == 7)
        #expect(fleet.answer(to: loser)?.failure?.code == .timeout)
        fleet.heal()
        #expect(fleet.run { fleet.isWhole(on: [1, 2, 3, 4]) })
    }

    @Test func `the error for a competing attempt has the same text as in earlier releases`() {
        let cluster = ClusterID(high: 1, low: 1)
        let released = FlotillaError(.clusterExists, "cluster \(cluster) was started with other members")
        #expect(ClusterStart.refusalForOtherAttempt(at: cluster) == released)
    }

    @Test func `a repeated request does not abandon a cluster whose other attempt elects a leader`() throws {
        let fleet = try fleet(withAttemptsOn: [[1], [2, 3, 4]])
        let loser = try fleet.beginStart(id: 1, on: [1, 2, 3, 4], .named)
        fleet.run(milliseconds: 100)
        #expect(try fleet.tryStart(id: 1, on: [2, 1, 3, 4], .named)?.started != nil)
        #expect(fleet.answer(to: loser)?.started != nil)
        #expect(fleet.run { fleet.isWhole(on: [1, 2, 3, 4]) })
    }
}

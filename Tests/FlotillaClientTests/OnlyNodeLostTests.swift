import FlotillaTestNode
import FlotillaWire
import NIOCore
import TestSupport
import Testing

@testable import FlotillaClient

/// Tests a client with a single endpoint, mostly when that node closes the connection on a request for its list of
/// nodes.
@Suite(.timeLimit(.minutes(1)), .realTime) struct OnlyNodeLostTests {
    private func node() async throws -> (TestNode, TestCluster) {
        let node = try await TestNode.start("n1")
        let cluster = try TestCluster(on: [node])
        let leads = cluster.leads(Adder())
        let losses = Counted(1)
        node.follow { received in
            if case .request(.listNodes) = received, losses.countDown() { [.close] } else { leads(received) }
        }
        return (node, cluster)
    }

    @Test func `a lost connection does not make the cluster listing return an empty list`() async throws {
        let (node, cluster) = try await node()
        let client = try await FlotillaClient.connect(to: [node.address])
        // Throwing is also acceptable, because no node has responded.
        if let clusters = try? await client.clusters() { #expect(clusters.map(\.name) == [cluster.name]) }
        await client.shutdown()
        await node.stop()
    }

    @Test func `startCluster succeeds despite a lost connection`() async throws {
        let (node, _) = try await node()
        let client = try await FlotillaClient.connect(to: [node.address])
        let started = try await client.startCluster(ClusterName("new"), machine: "kv", nodes: [node.name])
        #expect(started.leader.node == node.name)
        await client.shutdown()
        await node.stop()
    }

    @Test func `a client with one endpoint learns of members that are added without a leader change`() async throws {
        let hasGrown = Counted(false)
        try await Bench.with(nodes: 3, endpoints: 1) { cluster in
            var alone = cluster
            alone.nodes = [cluster.nodes[0]]
            let (before, after) = (alone.leads(Adder()), cluster.leads(Adder()))
            return [{ hasGrown.value ? after($0) : before($0) }]
        } _: { bench in
            #expect(await bench.sum() == 0)
            hasGrown.change { $0 = true }
            try await bench.clientHas { _, route in
                exchange(&route.nextMemberCheck, with: .distantPast) != .distantFuture
            }
            #expect(await bench.sum() == 0)
            try await bench.clientHas { core, route in core.candidates(for: route).count == 3 }
        }
    }
}

import FlotillaMachine
import FlotillaTestNode
import FlotillaWire
import NIOCore
import TestSupport
import Testing

@testable import FlotillaClient

/// Tests a cluster that moves to a node that had earlier reported no member of the cluster.
@Suite(.timeLimit(.minutes(1)), .realTime) struct MovedClusterTests {
    private func questions(_ received: [Received]) -> Int {
        received.count { if case .request(.locate) = $0 { true } else { false } }
    }

    private func hellos(_ received: [Received]) -> Int {
        received.count { if case .hello = $0 { true } else { false } }
    }

    @Test func `a moved cluster is not reported as unknown before its new node has responded`() async throws {
        let hasMoved = Counted(false)
        let unknown = FlotillaError(.unknownCluster, "this node has no member")
        try await Bench.with(nodes: 2) { cluster in
            let old = cluster.leads(Adder(), on: cluster.nodes[1])
            let new = cluster.leads(Adder(), on: cluster.nodes[0])
            return [
                { received in
                    guard case .request(.locate) = received else { return hasMoved.value ? new(received) : [] }
                    guard hasMoved.value else { return [.respond(.error(unknown))] }
                    // Hold the new node's response until the test releases it.
                    return [.hold(cluster.located(at: cluster.nodes[0], leader: cluster.nodes[0], term: 2))]
                },
                { received in
                    guard hasMoved.value else { return old(received) }
                    if case .request(.locate) = received { return [.respond(.error(unknown))] }
                    guard !received.commands.isEmpty else { return [] }
                    return [cluster.rejections(received.commands, .unknownServer, from: cluster.nodes[1])]
                },
            ]
        } _: { bench in
            for node in bench.nodes { await node.wait { hellos($0) > 0 } }
            let addresses = bench.nodes.map(\.address)
            try await bench.clientHas { core, _ in
                addresses.allSatisfy { core.link($0, lane: 0).connection != nil }
            }
            #expect(await bench.sum(adding: 5) == 5)
            await bench.nodes[0].wait { questions($0) > 0 }
            try await bench.clientHas { _, cluster in cluster.openQuestions.isEmpty }
            hasMoved.change { $0 = true }
            let before = bench.nodes.map { questions($0.received) }
            async let failure = code { _ = try await bench.adder.process(2) }
            for (node, count) in zip(bench.nodes, before) { await node.wait { questions($0) > count } }
            try await bench.clientHas { _, cluster in !cluster.openQuestions.contains { $0.address == addresses[1] } }
            bench.nodes[0].release()
            #expect(await failure == nil, "the cluster is there, and its node was still to answer")
        }
    }
}

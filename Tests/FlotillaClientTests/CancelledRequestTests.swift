import FlotillaClient
import FlotillaTestNode
import FlotillaWire
import TestSupport
import Testing

/// Tests calls that fail after a node may have executed part of their work. The errors must not claim that nothing was
/// done.
@Suite(.timeLimit(.minutes(1)), .realTime, .serialized) struct CancelledRequestTests {
    @Test func `startCluster reports an unknown outcome if it is cancelled after an unanswered request`() async throws {
        try await Bench.with { cluster in
            let leads = cluster.leads(Adder())
            return [{ $0.isStart ? [.close] : leads($0) }]
        } _: { bench in
            let (client, nodes) = (bench.client, [bench.nodes[0].name])
            let name = try ClusterName("new")
            let call = Task {
                try await client.startCluster(name, machine: "kv", nodes: nodes, timeout: .seconds(30))
            }
            await bench.nodes[0].wait { $0.contains(where: \.isStart) }
            call.cancel()
            #expect(await code { _ = try await call.value } == .outcomeUnknown)
        }
    }

    @Test func `startCluster reports an unknown outcome if the node stops after receiving the request`() async throws {
        try await Bench.with { cluster in
            let leads = cluster.leads(Adder())
            return [{ $0.isStart ? [.close] : leads($0) }]
        } _: { bench in
            let (client, nodes) = (bench.client, [bench.nodes[0].name])
            let name = try ClusterName("new")
            let call = Task { try await client.startCluster(name, machine: "kv", nodes: nodes, timeout: .seconds(2)) }
            await bench.nodes[0].wait { $0.contains(where: \.isStart) }
            await bench.nodes[0].stop()
            #expect(await code { _ = try await call.value } == .outcomeUnknown)
        }
    }

    @Test func `leaveAndStop reports an unknown outcome if it is cancelled after the removal`() async throws {
        try await Bench.with { cluster in
            let leads = cluster.leads(Adder())
            return [{ $0.isControl ? [.respond(.error(FlotillaError(.busy, "in a moment")))] : leads($0) }]
        } _: { bench in
            let (client, server) = (bench.client, bench.cluster.server(bench.nodes[0]))
            let call = Task { try await client.leaveAndStop(server, timeout: .seconds(30)) }
            await bench.nodes[0].wait { $0.contains(where: \.isControl) }
            call.cancel()
            #expect(await code { _ = try await call.value } == .outcomeUnknown)
        }
    }

    /// With `isRemoved`, the member is removed but its node is too busy to delete the data. Otherwise the leader never
    /// responds to the removal.
    @Test(arguments: [false, true])
    func `resetting a store reports an unknown outcome if it is cancelled halfway`(isRemoved: Bool) async throws {
        try await Bench.with(nodes: 2) { cluster in
            let leads = cluster.leads(Adder())
            return [
                { received in
                    if received.isControl { return [.respond(.error(FlotillaError(.busy, "in a moment")))] }
                    return received.isChange && !isRemoved ? [.close] : leads(received)
                },
                { _ in [] },
            ]
        } _: { bench in
            let store = try await Store.connect(to: bench.nodes[0].address, id: bench.cluster.name)
            let call = Task { try await store.reset(timeout: .seconds(30)) }
            await bench.nodes[0].wait { received in received.contains { isRemoved ? $0.isControl : $0.isChange } }
            call.cancel()
            #expect(await code { try await call.value } == .outcomeUnknown)
            await store.shutdown()
        }
    }
}

extension Received {
    fileprivate var isStart: Bool { if case .request(.startCluster) = self { true } else { false } }
    fileprivate var isControl: Bool {
        switch self {
        case .request(.controlServer), .request(.fleet(.controlServer)): true
        default: false
        }
    }
    fileprivate var isChange: Bool { if case .request(.changeMembers) = self { true } else { false } }
}

import FlotillaClient
import FlotillaTestNode
import FlotillaWire
import NIOCore
import TestSupport
import Testing

/// Tests a client whose only endpoint is a round-robin load balancer for three nodes, whose advertised addresses are
/// unreachable.
@Suite(.timeLimit(.minutes(1)), .realTime, .serialized) struct BalancerTests {
    @Test(arguments: 0..<3, [false, true]) func `a command reaches the leader through a load balancer`(
        leader: Int, areRefused: Bool
    ) async throws {
        let balancer = try await TestNode.start("balancer")
        var nodes: [TestNode] = []
        for number in 1...3 { nodes.append(try await TestNode.start("n\(number)")) }
        let cluster = try TestCluster(on: nodes)
        for node in nodes { if areRefused { await node.stop() } else { node.follow { _ in [.close] } } }
        let (leads, dials) = (cluster.leads(Adder(), on: nodes[leader]), Counted(0))
        balancer.follow { received in
            guard case .hello = received else { return leads(received) }
            let node = cluster.nodes[dials.change { exchange(&$0, with: $0 + 1) } % 3]
            let identity = Hello.Node(id: node.id, name: node.name, incarnation: Incarnation(1), address: node.address)
            var welcome = ByteBuffer()
            welcome.writeFrame(.welcome) {
                Hello(role: .server(identity), features: Hello.nodeFeatures).encode(into: &$0)
            }
            return [.bytes(welcome)]
        }
        let client = try await FlotillaClient.connect(to: [balancer.address])
        let result = try? await client.cluster(cluster.name, running: nil, of: Adder.self).process(
            5, timeout: .seconds(20))
        #expect(result?.reply == 5 && dials.value > leader)
        await client.shutdown()
        for node in [balancer] + (areRefused ? [] : nodes) { await node.stop() }
    }
}

import FlotillaClient
import FlotillaTestNode
import FlotillaWire
import NIOCore
import TestSupport
import Testing

/// Tests a node that accepts connections but never responds, like a hung node or another service at the node's address.
@Suite(.timeLimit(.minutes(1)), .realTime) struct SilentNodeTests {
    @Test func `calls to a connected node do not wait for an unresponsive node`() async throws {
        let (first, second) = (try await TestNode.start("n1"), try await TestNode.start("n2"))
        let cluster = try TestCluster(on: [first])
        let leads = cluster.leads(Adder())
        let page = NodePage(
            nodes: [first, second].map { NodePage.Node(name: $0.name, address: $0.address) }, more: false)
        first.follow { received in
            if case .request(.listNodes) = received { [.respond(.nodes(page))] } else { leads(received) }
        }
        second.follow { received in if case .hello = received { [.bytes(ByteBuffer())] } else { [] } }
        var configuration = ClientConfiguration()
        // Use very long timeouts, so that a call that waits for the unresponsive node exceeds the suite's time limit.
        (configuration.timeout, configuration.connectTimeout) = (.seconds(300), .seconds(300))
        let client = try await FlotillaClient.connect(to: [first.address], configuration: configuration)
        for _ in 0..<2 { try await client.stopServer(ServerID(cluster: cluster.name, node: first.name)) }
        _ = try await client.startCluster(ClusterName("new"), machine: "kv", nodes: [first.name])
        await client.shutdown()
        await first.stop()
        await second.stop()
    }
}

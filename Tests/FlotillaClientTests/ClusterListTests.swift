import FlotillaTestNode
import FlotillaWire
import NIOCore
import TestSupport
import Testing

@testable import FlotillaClient

/// Tests that `clusterList` reports the nodes that did not respond.
@Suite(.timeLimit(.minutes(1)), .realTime) struct ClusterListTests {
    private static let empty = ClientResponse.fleet(.servers(ServerPage(servers: [])))

    private static func tells(_ nodes: [(TestNode, NodeAddress)], list: Reaction) -> TestNode.Script {
        let page = NodePage(nodes: nodes.map { NodePage.Node(name: $0.0.name, address: $0.1) }, more: false)
        return { received in
            switch received {
            case .request(.listNodes): [.respond(.nodes(page))]
            case .request(.fleet(.listServers)): [list]
            default: []
            }
        }
    }

    private static func isAskedForClusters(_ received: [Received]) -> Bool {
        received.contains { if case .request(.fleet(.listServers)) = $0 { true } else { false } }
    }

    /// Waits until the client has read a node's `welcome` frame, which is later than the node's receipt of `hello`.
    private static func waitForConnection(of client: FlotillaClient, to name: NodeName) async throws {
        try await client.waitForCore { core in core.connectedNodes.contains { $0.node.name == name } }
    }

    @Test func `a node that returns during a listing is either included or reported as unreachable`() async throws {
        let (first, second) = (try await TestNode.start("n1"), try await TestNode.start("n2"))
        await second.stop()
        first.follow(Self.tells([], list: .hold(Self.empty)))
        let client = try await FlotillaClient.connect(to: [first.address, second.address])
        async let asked = client.clusterList()
        await first.wait(until: { Self.isAskedForClusters($0) })
        let again = try await TestNode.start(
            "n2", port: second.address.port, script: Self.tells([], list: .respond(Self.empty)))
        try await Self.waitForConnection(of: client, to: again.name)
        first.release()
        let list = try await asked
        #expect(list.nodes.contains(second.name) || !list.silent.isEmpty)
        await client.shutdown()
        await first.stop()
        await again.stop()
    }

    @Test func `a node of an unsupported release is reported with the reason`() async throws {
        let (first, second) = (try await TestNode.start("n1"), try await TestNode.start("n2"))
        var welcome = ByteBuffer()
        let old = Hello.Node(id: second.id, name: second.name, incarnation: Incarnation(1), address: second.address)
        welcome.writeFrame(.welcome) { Hello(role: .server(old)).encode(into: &$0) }
        second.follow { [welcome] _ in [.bytes(welcome)] }
        let client = try await FlotillaClient.connect(to: [first.address, second.address])
        let silent = try await client.clusterList().silent
        #expect(silent.count == 1 && silent[0].reason.contains("node n2 runs a release before 0.6"), "\(silent)")
        await client.shutdown()
        for node in [first, second] { await node.stop() }
    }

    @Test func `a node that disconnects during a listing is reported as unreachable exactly once`() async throws {
        let (first, second) = (try await TestNode.start("n1"), try await TestNode.start("n2"))
        first.follow(Self.tells([], list: .respond(Self.empty)))
        second.follow(Self.tells([], list: .close))
        let client = try await FlotillaClient.connect(to: [first.address, second.address])
        let list = try await client.clusterList()
        #expect(list.silent.map(\.address) == [second.address], "\(list.silent)")
        await client.shutdown()
        await first.stop()
        await second.stop()
    }

    @Test func `a node's connection error is preserved while the listing waits for other nodes`() async throws {
        let (first, second) = (try await TestNode.start("n1"), try await TestNode.start("n2"))
        await second.stop()
        first.follow(Self.tells([(second, second.address)], list: .hold(Self.empty)))
        let client = try await FlotillaClient.connect(to: [first.address])
        async let asked = client.clusterList()
        await first.wait(until: { Self.isAskedForClusters($0) })
        try await Task.sleep(for: .milliseconds(300))
        first.release()
        let silent = try await asked.silent
        #expect(silent.count == 1 && silent.allSatisfy { $0.reason.contains("refused") }, "\(silent)")
        await client.shutdown()
        await first.stop()
    }

    @Test func `a responding node is not reported as unreachable if another node lists its old address`() async throws {
        let (first, second) = (try await TestNode.start("n1"), try await TestNode.start("n2"))
        let third = try await TestNode.start("n3")
        third.follow(Self.tells([], list: .respond(Self.empty)))
        first.follow(Self.tells([(third, third.address)], list: .respond(Self.empty)))
        // Start and stop a node, to get an address at which nothing listens.
        let gone = try await TestNode.start("gone")
        await gone.stop()
        let old = NodePage(nodes: [NodePage.Node(name: third.name, address: gone.address)], more: false)
        second.follow { received in
            switch received {
            case .request(.listNodes): [.hold(.nodes(old))]
            case .request(.fleet(.listServers)): [.respond(Self.empty)]
            default: []
            }
        }
        let client = try await FlotillaClient.connect(to: [first.address, second.address])
        async let asked = client.clusterList()
        try await Self.waitForConnection(of: client, to: third.name)
        second.release()
        let list = try await asked
        #expect(list.nodes.count == 3 && list.silent == [], "\(list.silent)")
        await client.shutdown()
        for node in [first, second, third] { await node.stop() }
    }
}

import FlotillaClient
import FlotillaTestNode
import FlotillaWire
import TestSupport
import Testing

/// Tests a client that finds n3 at the address of n1, until the address leads to n1 again.
@Suite(.timeLimit(.minutes(1)), .realTime) struct WrongNodeTests {
    private static func script(listing nodes: [NodePage.Node], _ rest: @escaping TestNode.Script) -> TestNode.Script {
        { received in
            guard case .request(.listNodes) = received else { return rest(received) }
            return [.respond(.nodes(NodePage(nodes: nodes, more: false)))]
        }
    }

    private func names(_ client: FlotillaClient) async throws -> Set<String> {
        Set(try await client.nodes().map(\.name.description))
    }

    @Test(arguments: [true, false]) func `the client reconnects until it finds the node that it wants`(
        isOtherNodeReachable: Bool
    ) async throws {
        let nodes = [try await TestNode.start("n1"), try await TestNode.start("n2"), try await TestNode.start("n3")]
        let cluster = try TestCluster(on: nodes)
        let listed = nodes.map { NodePage.Node(name: $0.name, address: $0.address) }
        for node in nodes { node.follow(Self.script(listing: listed, cluster.leads(Adder()))) }
        nodes[0].pose(
            as: Hello.Node(id: nodes[2].id, name: nodes[2].name, incarnation: Incarnation(1), address: nodes[2].address)
        )
        if !isOtherNodeReachable { await nodes[2].stop() }
        let client = try await FlotillaClient.connect(to: [nodes[0].address, nodes[1].address])

        // The connection to n3 stays usable, even if it is the only way to that node.
        while try await names(client) != ["n2", "n3"] { await Task.yield() }
        await #expect(throws: FlotillaError.self) { try await client.overview(of: nodes[0].name) }
        nodes[0].pose(as: nil)
        while try await names(client) != ["n1", "n2", "n3"] { await Task.yield() }

        await client.shutdown()
        for node in nodes.prefix(isOtherNodeReachable ? 3 : 2) { await node.stop() }
    }
}

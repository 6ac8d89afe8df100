import FlotillaClient
import FlotillaTestNode
import FlotillaWire
import TestSupport
import Testing

/// Tests a node whose address has been taken over by a different node, while the other nodes still list that address
/// for the old node.
@Suite(.timeLimit(.minutes(1)), .realTime) struct WrongNodeTests {
    private static func orders(_ node: TestNode) -> [Received] {
        node.received.filter { if case .request(.controlServer) = $0 { true } else { false } }
    }

    @Test func `requests to delete or shrink a member are not sent to another node at its address`() async throws {
        let (first, heir) = (try await TestNode.start("n1"), try await TestNode.start("n7"))
        let cluster = try TestCluster(on: [heir])
        heir.follow(cluster.leads(Adder()))
        let gone = try NodeName("n3")
        let page = NodePage(nodes: [NodePage.Node(name: gone, address: heir.address)], more: false)
        first.follow { received in
            if case .request(.listNodes) = received { [.respond(.nodes(page))] } else { [] }
        }
        var configuration = ClientConfiguration()
        configuration.timeout = .seconds(3)
        let client = try await FlotillaClient.connect(to: [first.address], configuration: configuration)
        let server = ServerID(cluster: cluster.name, node: gone)
        #expect(await code { try await client.deleteServer(server) } == .unreachable)
        #expect(await code { try await client.shrinkCluster(to: server) } == .unreachable)
        #expect(Self.orders(heir).isEmpty, "\(Self.orders(heir))")
        await client.shutdown()
        await first.stop()
        await heir.stop()
    }
}

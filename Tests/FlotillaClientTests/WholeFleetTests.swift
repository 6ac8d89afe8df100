import FlotillaClient
import FlotillaTestNode
import FlotillaWire
import TestSupport
import Testing

/// Tests a client that has so far connected to only the first of several endpoints.
@Suite(.timeLimit(.minutes(1)), .realTime) struct WholeFleetTests {
    private func page(_ cluster: String, on node: TestNode) throws -> ClientResponse {
        let name = try ClusterName(cluster)
        return .clusters(
            ClusterPage(
                clusters: [
                    ClusterPage.Cluster(
                        id: ClusterID(high: 1, low: UInt64(node.address.port)), name: name, machine: "kv", leader: nil,
                        members: [ServerID(cluster: name, node: node.name)])
                ], more: false))
    }

    @Test func `a newly connected client lists the clusters of all nodes`() async throws {
        var nodes: [TestNode] = []
        for number in 1...3 {
            let node = try await TestNode.start("n\(number)")
            let answer = try page("c\(number)", on: node)
            node.follow { received in
                if case .request(.listClusters) = received { [.respond(answer)] } else { [] }
            }
            nodes.append(node)
        }
        for _ in 0..<30 {
            let client = try await FlotillaClient.connect(to: nodes.map(\.address))
            #expect(try await client.clusters().map(\.name.description) == ["c1", "c2", "c3"])
            #expect(try await client.nodes().count == 3)
            await client.shutdown()
        }
        for node in nodes { await node.stop() }
    }
}

import FlotillaClient
import FlotillaTestNode
import FlotillaWire
import TestSupport
import Testing

/// Tests a client that has so far connected to only the first of several endpoints.
@Suite(.timeLimit(.minutes(1)), .realTime) struct WholeFleetTests {
    private func page(_ cluster: String, on node: TestNode) throws -> ClientResponse {
        var cluster = try TestCluster(cluster, on: [node])
        cluster.id = ClusterID(high: 1, low: UInt64(node.address.port))
        return cluster.answer(to: .listServers(after: nil), at: node)
    }

    @Test func `a newly connected client lists the clusters of all nodes`() async throws {
        var nodes: [TestNode] = []
        for number in 1...3 {
            let node = try await TestNode.start("n\(number)")
            let answer = try page("c\(number)", on: node)
            node.follow { received in
                if case .request(.fleet(.listServers)) = received { [.respond(answer)] } else { [] }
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

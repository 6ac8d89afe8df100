import FlotillaClient
import FlotillaTestNode
import FlotillaWire
import TestSupport
import Testing

/// A client has two connections to a node, and the first is lost.
@Suite(.timeLimit(.minutes(1)), .realTime) struct OneConnectionLostTests {
    @Test func `a cluster is not unknown while the first of two connections is made again`() async throws {
        let node = try await TestNode.start("n1")
        let cluster = try TestCluster(on: [node])
        let (leads, losses) = (cluster.leads(Adder()), Counted(1))
        node.follow { received in
            if case .request(.overview) = received, losses.countDown() { [.close] } else { leads(received) }
        }
        var configuration = ClientConfiguration()
        configuration.connectionsPerNode = 2
        // Long enough for the call below to come before the connection is made again.
        configuration.minimumBackOff = .milliseconds(800)
        let client = try await FlotillaClient.connect(to: [node.address], configuration: configuration)
        let adder = client.cluster(cluster.name, of: Adder.self)
        // Consecutive pipelines use the connections in turn, so two of these four use the second.
        var pipelines: [Pipeline<Adder>] = []
        for number in 0..<4 {
            let pipeline = adder.pipeline { _ in }
            try pipeline.submit(1, correlation: UInt64(number))
            pipelines.append(pipeline)
        }
        await node.wait { $0.flatMap(\.commands).count == 4 }
        try await Task.sleep(for: .milliseconds(100))
        #expect(node.connectionCount == 2)
        _ = await code { _ = try await client.overview() }
        #expect(await code { _ = try await adder.location() } == nil)
        withExtendedLifetime(pipelines) {}
        await client.shutdown()
        await node.stop()
    }
}

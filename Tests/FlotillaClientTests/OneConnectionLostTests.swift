import FlotillaTestNode
import FlotillaWire
import TestSupport
import Testing

@testable import FlotillaClient

/// Tests a client that has two connections to a node and loses the first connection.
@Suite(.timeLimit(.minutes(1)), .realTime) struct OneConnectionLostTests {
    @Test func `a cluster can be located while the first of two connections is being reopened`() async throws {
        let node = try await TestNode.start("n1")
        let cluster = try TestCluster(on: [node])
        let (leads, losses) = (cluster.leads(Adder()), Counted(1))
        node.follow { received in
            if case .request(.overview) = received, losses.countDown() { [.close] } else { leads(received) }
        }
        var configuration = ClientConfiguration()
        configuration.connectionsPerNode = 2
        // Use a long backoff, so that the `location` call below starts before the client has reconnected.
        configuration.minimumBackOff = .milliseconds(800)
        let client = try await FlotillaClient.connect(to: [node.address], configuration: configuration)
        let adder = client.cluster(cluster.name, running: nil, of: Adder.self)
        // Pipelines are assigned to the connections round-robin, so two of these four pipelines use the second
        // connection.
        var pipelines: [Pipeline<Adder>] = []
        for number in 0..<4 {
            let pipeline = adder.pipeline { _ in }
            try pipeline.submit(1, correlation: UInt64(number))
            pipelines.append(pipeline)
        }
        await node.wait { $0.flatMap(\.commands).count == 4 }
        try await client.waitForCore { core in core.links.filter { $0.connection != nil }.count == 2 }
        #expect(node.connectionCount == 2)
        _ = await code { _ = try await client.overview() }
        #expect(await code { _ = try await adder.location() } == nil)
        withExtendedLifetime(pipelines) {}
        await client.shutdown()
        await node.stop()
    }
}

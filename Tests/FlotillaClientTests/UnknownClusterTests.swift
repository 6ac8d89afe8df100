import FlotillaClient
import FlotillaTestNode
import FlotillaWire
import NIOCore
import TestSupport
import Testing

/// Tests the search for a cluster when a discovered node, which is not an endpoint, is slow or unresponsive.
@Suite(.timeLimit(.minutes(1)), .realTime) struct UnknownClusterTests {
    private static func stranger(knowing nodes: [TestNode]) -> TestNode.Script {
        let page = NodePage(nodes: nodes.map { NodePage.Node(name: $0.name, address: $0.address) }, more: false)
        return { received in
            switch received {
            case .request(.locate(let name, _, _)):
                [.respond(.error(FlotillaError(.unknownCluster, "no \(name) here")))]
            case .request(.listNodes): [.respond(.nodes(page))]
            default: []
            }
        }
    }

    @Test func `a cluster is not reported as unknown after a single lost connection to its node`() async throws {
        for _ in 0..<10 {
            let (first, second) = (try await TestNode.start("n1"), try await TestNode.start("n2"))
            let cluster = try TestCluster(on: [second])
            let (leads, losses) = (cluster.leads(Adder()), Counted(1))
            second.follow { received in
                if case .request(.locate) = received, losses.countDown() { [.close] } else { leads(received) }
            }
            first.follow(Self.stranger(knowing: [first, second]))
            let client = try await FlotillaClient.connect(to: [first.address])
            #expect(
                await code { _ = try await client.cluster(cluster.name, running: nil, of: Adder.self).process(1) }
                    == nil)
            await client.shutdown()
            await first.stop()
            await second.stop()
        }
    }

    @Test func `a nonexistent cluster throws unknownCluster even if a discovered node hangs`() async throws {
        let (first, second) = (try await TestNode.start("n1"), try await TestNode.start("n2"))
        first.follow(Self.stranger(knowing: [first, second]))
        var configuration = ClientConfiguration()
        configuration.timeout = .seconds(8)
        let client = try await FlotillaClient.connect(to: [first.address], configuration: configuration)
        let error = await code {
            _ = try await client.cluster(ClusterName("nothing"), running: nil, of: Adder.self).process(1)
        }
        #expect(error == .unknownCluster)
        await client.shutdown()
        await first.stop()
        await second.stop()
    }

    /// The other nodes keep listing a node that was permanently switched off.
    @Test func `a nonexistent cluster throws unknownCluster even if a node's handshake hangs`() async throws {
        let (first, second) = (try await TestNode.start("n1"), try await TestNode.start("n2"))
        first.follow(Self.stranger(knowing: [first, second]))
        second.follow { received in if case .hello = received { [.bytes(ByteBuffer())] } else { [] } }
        let client = try await FlotillaClient.connect(to: [first.address])
        let error = await code {
            _ = try await client.cluster(ClusterName("nothing"), running: nil, of: Adder.self).process(
                1, timeout: .seconds(1))
        }
        #expect(error == .unknownCluster)
        await client.shutdown()
        await first.stop()
        await second.stop()
    }
}

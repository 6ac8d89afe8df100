import FlotillaClient
import FlotillaTestNode
import FlotillaWire
import Synchronization
import TestSupport
import Testing

/// Tests that nodes that are down or unresponsive do not prevent the deletion of a cluster.
@Suite(.timeLimit(.minutes(1)), .realTime) struct DeletionTimeTests {
    @Test func `a deletion waits for the endpoint that hosts the cluster to restart`() async throws {
        let (first, second) = (try await TestNode.start("n1"), try await TestNode.start("n2"))
        first.follow { received in
            switch received {
            case .request(.locate(let name, _, _)):
                [.respond(.error(FlotillaError(.unknownCluster, "no \(name) here")))]
            default: []
            }
        }
        let cluster = try TestCluster(on: [second])
        let leads = cluster.leads(Adder())
        second.follow(leads)
        let client = try await FlotillaClient.connect(to: [first.address, second.address])
        #expect(try await client.cluster(cluster.name, running: nil, of: Adder.self).process(1).reply == 1)
        await second.stop()
        async let deletion = code { try await client.deleteCluster(cluster.name) }
        try await Task.sleep(for: .milliseconds(500))
        let again = try await TestNode.start("n2", port: second.address.port, script: leads)
        #expect(await deletion == nil)
        await client.shutdown()
        await first.stop()
        await again.stop()
    }

    @Test func `deleting a nonexistent cluster throws unknownCluster even if a retry times out`() async throws {
        let (first, second) = (try await TestNode.start("n1"), try await TestNode.start("n2"))
        let questions = Mutex(0)
        first.follow { received in
            guard case .request(.locate(let name, _, _)) = received else { return [] }
            let isFirst = questions.withLock { count in
                count += 1
                return count == 1
            }
            return isFirst ? [.respond(.error(FlotillaError(.unknownCluster, "no \(name) here")))] : []
        }
        await second.stop()
        let client = try await FlotillaClient.connect(to: [first.address, second.address])
        let name = try ClusterName("nothing")
        #expect(await code { try await client.deleteCluster(name, timeout: .seconds(4)) } == .unknownCluster)
        #expect(questions.withLock { $0 } > 1)
        await client.shutdown()
        await first.stop()
    }

    @Test func `a cluster is deleted in time although another node is unresponsive`() async throws {
        let (first, second) = (try await TestNode.start("n1"), try await TestNode.start("n2"))
        let cluster = try TestCluster(on: [first])
        let leads = cluster.leads(Adder())
        first.follow { received in
            // Fail a request whose timeout is almost used up, as a real node would, because a commit takes time.
            if case .request(.deleteCluster(_, let timeout)) = received, timeout < 10 {
                [.respond(.error(FlotillaError(.timeout, "no time was left")))]
            } else {
                leads(received)
            }
        }
        let client = try await FlotillaClient.connect(to: [first.address, second.address])
        #expect(try await client.cluster(cluster.name, running: nil, of: Adder.self).process(1).reply == 1)
        #expect(try await client.nodes().count == 2)
        #expect(await code { try await client.deleteCluster(cluster.name, timeout: .seconds(1)) } == nil)
        await client.shutdown()
        await first.stop()
        await second.stop()
    }
}

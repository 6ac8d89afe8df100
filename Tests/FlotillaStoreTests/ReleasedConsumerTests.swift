import FlotillaClient
import FlotillaMachines
import FlotillaWire
import NIOCore
import TestSupport
import Testing

/// Tests that the unsettled messages of a consumer are redelivered if the consumer is released without a call to
/// `stop`.
@Suite(.serialized, .timeLimit(.minutes(2)), .realTime) struct ReleasedConsumerTests {
    /// Receives one job, and returns without settling the job or stopping the consumer, like failing application code.
    private func fail(_ jobs: ClusterClient<Queue>) async throws {
        let consumer = try await jobs.consume(prefetch: 10)
        for try await delivery in consumer {
            #expect(delivery.count == 1)
            return
        }
    }

    @Test func `a job is redelivered to another client when its consumer is released`() async throws {
        try await withNodes(1) { nodes in
            let client = try await FlotillaClient.connect(to: [nodes[0].store.node.address])
            let other = try await FlotillaClient.connect(to: [nodes[0].store.node.address])
            let name = try ClusterName("jobs")
            _ = try await client.startCluster(name, machine: "queue", nodes: [nodes[0].store.node.name])
            let jobs = client.cluster(name, of: Queue.self)
            _ = try await jobs.process(.enqueue(ByteBuffer(string: "job")))
            try await fail(jobs)
            // The first client stays connected, but has no consumer any more.
            let elsewhere = try await other.cluster(name, of: Queue.self).consume(prefetch: 10)
            let job = try await next(elsewhere, within: .seconds(5))
            let answer = try await jobs.query(.status)
            #expect(job != nil, "the queue says: \(answer)")
            await other.shutdown()
            await client.shutdown()
        }
    }
}

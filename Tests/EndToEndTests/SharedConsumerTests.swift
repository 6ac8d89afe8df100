import FlotillaClient
import FlotillaMachines
import FlotillaWire
import NIOCore
import TestSupport
import Testing

/// Tests a client that consumes the same queue several times. The queue treats all of these calls as one consumer.
@Suite(.serialized, .timeLimit(.minutes(2)), .realProcesses) struct SharedConsumerTests {
    private func withJobs(_ count: Int, _ body: (ClusterClient<Queue>) async throws -> Void) async throws {
        try await LocalCluster.with(1) { cluster in
            let client = try await cluster.client()
            let name = try ClusterName("jobs")
            _ = try await client.startCluster(name, machine: "queue", nodes: cluster.names)
            let jobs = client.cluster(name, of: Queue.self)
            for number in 1...count { _ = try await jobs.process(.enqueue(ByteBuffer(string: "job \(number)"))) }
            try await body(jobs)
            await client.shutdown()
        }
    }

    /// Consumes and settles one job, and returns without stopping the consumer, as application code commonly does.
    private func doOne(_ jobs: ClusterClient<Queue>) async throws -> String? {
        let consumer = try await jobs.consume(prefetch: 1)
        for try await delivery in consumer {
            try await consumer.settle([delivery.id])
            return String(buffer: delivery.body)
        }
        return nil
    }

    @Test func `a client can consume one job at a time in repeated calls`() async throws {
        try await withJobs(3) { jobs in
            for number in 1...3 {
                let done = try await doOne(jobs)
                #expect(done == "job \(number)")
            }
        }
    }
}

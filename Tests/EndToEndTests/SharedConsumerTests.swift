import FlotillaClient
import FlotillaMachines
import FlotillaWire
import NIOCore
import TestSupport
import Testing

/// A client that consumes a queue more than once: for the queue it is one consumer.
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

    /// Takes one job and does it, as many would write it.
    private func doOne(_ jobs: ClusterClient<Queue>) async throws -> String? {
        let consumer = try await jobs.consume(prefetch: 1)
        for try await delivery in consumer {
            try await consumer.settle([delivery.id])
            return String(buffer: delivery.body)
        }
        return nil
    }

    @Test func `a function that does one job can be called again`() async throws {
        try await withJobs(3) { jobs in
            for number in 1...3 {
                let done = try await doOne(jobs)
                #expect(done == "job \(number)")
            }
        }
    }
}

import FlotillaMachines
import FlotillaWire
import Foundation
import NIOCore
import Synchronization
import TestSupport
import Testing

@testable import FlotillaClient

/// Tests queue consumers that keep running while the queue's only node is down for longer than the client's timeout.
@Suite(.serialized, .timeLimit(.minutes(2)), .realTime) struct ConsumerOutageTests {
    /// Holds a consumer and its task across the phases of a test.
    private final class Kept: Sendable {
        let worker = Mutex<QueueConsumer?>(nil)
        let loop = Mutex<Task<Void, Never>?>(nil)
    }

    /// Starts a queue on one node, and runs the three closures in order. The node is stopped while `during` runs.
    private func withOutage(
        before: (FlotillaClient, ClusterClient<Queue>) async throws -> Void,
        during: (ClusterClient<Queue>) async throws -> Void, after: (ClusterClient<Queue>) async throws -> Void
    ) async throws {
        let directory = NSTemporaryDirectory() + "flotilla-outage-" + UUID().uuidString
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let node = try await startNode(1, in: directory)
        let address = node.store.node.address
        var configuration = ClientConfiguration()
        configuration.timeout = .seconds(2)
        let client = try await FlotillaClient.connect(to: [address], configuration: configuration)
        let name = try ClusterName("jobs")
        _ = try await client.startCluster(
            name, machine: "queue", nodes: [node.store.node.name], timeout: .seconds(20))
        let jobs = client.cluster(name, of: Queue.self)
        try await before(client, jobs)
        try await node.stop()
        try await during(jobs)
        let again = try await startNode(1, in: directory, listen: address)
        // Wait until the restarted node is the leader again and the client has reconnected.
        _ = try await jobs.query(.status, timeout: .seconds(20))
        try await after(jobs)
        await client.shutdown()
        try await again.stop()
    }

    /// Waits for `count` client timeouts while the queue is down, so that the client's earlier commands have failed.
    private func outlast(_ count: Int, commandsOf jobs: ClusterClient<Queue>) async {
        for _ in 0..<count {
            #expect(await code { _ = try await jobs.query(.status) } == .unreachable)
        }
    }

    /// Starts a worker task that settles every message, and restarts its consumer after an error, as application code
    /// often does.
    private func work(
        _ seen: AsyncStream<String>.Continuation, _ begin: @escaping @Sendable () async throws -> QueueConsumer
    ) -> Task<Void, Never> {
        Task {
            while !Task.isCancelled {
                do {
                    let consumer = try await begin()
                    for try await delivery in consumer {
                        seen.yield(String(buffer: delivery.body))
                        try await consumer.settle([delivery.id])
                    }
                } catch {}
                // Back off before the restart. The error can be ignored, because cancellation only shortens the pause.
                try? await Task.sleep(for: .milliseconds(100))
            }
        }
    }

    /// Starts a consumer, receives one job, and returns the consumer.
    private func receiveJob(_ jobs: ClusterClient<Queue>) async throws -> QueueConsumer {
        let worker = try await jobs.consume(prefetch: 10)
        var iterator = worker.makeAsyncIterator()
        #expect(try await iterator.next()?.count == 1)
        return worker
    }

    @Test func `a job whose consumer was released during an outage is delivered to the next consumer`() async throws {
        let kept = Kept()
        let (seen, noted) = AsyncStream<String>.makeStream()
        try await withOutage { _, jobs in
            _ = try await jobs.process(.enqueue(ByteBuffer(string: "job")))
            let taken = try await receiveJob(jobs)
            kept.worker.withLock { $0 = taken }
        } during: { jobs in
            // Release the consumer, as if the worker's task had failed with an error.
            kept.worker.withLock { $0 = nil }
            await outlast(2, commandsOf: jobs)
        } after: { jobs in
            let loop = work(noted) { try await jobs.consume(prefetch: 10) }
            #expect(await seen.first { _ in true } == "job")
            loop.cancel()
        }
    }

    @Test func `a consumer that could not subscribe in its new session resumes after the outage`()
        async throws
    {
        let kept = Kept()
        let (seen, noted) = AsyncStream<String>.makeStream()
        try await withOutage { client, jobs in
            let consumer = try await jobs.consume(prefetch: 10)
            kept.worker.withLock { $0 = consumer }
            // Replace the session, as if the client had been partitioned for longer than its lease.
            try await changeSession(of: client, with: jobs)
        } during: { jobs in
            guard let consumer = kept.worker.withLock({ $0 }) else { return }
            let task = work(noted) { consumer }
            kept.loop.withLock { $0 = task }
            await outlast(5, commandsOf: jobs)
        } after: { jobs in
            _ = try await jobs.process(.enqueue(ByteBuffer(string: "job")), timeout: .seconds(20))
            #expect(await seen.first { _ in true } == "job")
            kept.loop.withLock { $0?.cancel() }
        }
    }
}

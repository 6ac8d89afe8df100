import FlotillaMachines
import FlotillaWire
import NIOCore
import Synchronization
import TestSupport
import Testing

@testable import FlotillaClient

/// Tests queue consumers whose client's session expires, as when the client is partitioned or suspended for longer than
/// the lease.
@Suite(.serialized, .timeLimit(.minutes(2)), .realTime) struct ConsumerSessionTests {
    private func withQueue(_ body: (FlotillaClient, ClusterClient<Queue>) async throws -> Void) async throws {
        try await withNodes(1) { nodes in
            let client = try await FlotillaClient.connect(to: [nodes[0].store.node.address])
            let name = try ClusterName("jobs")
            _ = try await client.startCluster(name, machine: "queue", nodes: [nodes[0].store.node.name])
            try await body(client, client.cluster(name, of: Queue.self))
            await client.shutdown()
        }
    }

    @Test func `a stopped consumer is not subscribed again in the next session`() async throws {
        try await withQueue { client, jobs in
            let stopped = try await jobs.consume(prefetch: 10)
            let loop = Task { for try await _ in stopped {} }
            try await stopped.stop()
            try await loop.value
            #expect(client.queueSubscriptions.withLock { $0.isEmpty }, "something still takes messages")
            try await changeSession(of: client, with: jobs)
            _ = try await jobs.process(.enqueue(ByteBuffer(string: "job")))
            guard case .status(let status) = try await jobs.query(.status) else {
                Issue.record("no status")
                return
            }
            #expect(status.consumers == 0)
            #expect(status.ready == 1 && status.held == 0, "nobody will ever be given the job")
        }
    }

    @Test func `after two session changes, a message is still delivered to only one consumer`() async throws {
        try await withQueue { client, jobs in
            let slow = try await jobs.consume(prefetch: 10)
            let quick = try await jobs.consume(prefetch: 10)
            for _ in 1...2 { try await changeSession(of: client, with: jobs) }
            _ = try await jobs.process(.enqueue(ByteBuffer(string: "job")))
            let taken = try await next(quick, within: .seconds(10))
            #expect(taken?.count == 1)
            // The consumer `quick` has not settled the message, so `slow` must not receive it.
            let again = try await next(slow, within: .seconds(2))
            #expect(again == nil, "delivery \(again?.count ?? 0) of the same message is with two workers")
            try await quick.settle([taken?.id ?? 0])
        }
    }
}

import FlotillaMachines
import FlotillaWire
import NIOCore
import TestSupport
import Testing

@testable import FlotillaClient

/// Tests a consumer that still holds a message from an expired session, after another consumer of the same client has
/// received the message again in the next session.
@Suite(.serialized, .timeLimit(.minutes(2)), .realTime) struct QueueLateWorkerTests {
    /// Runs a test in which the consumer `second` holds a redelivered message that `first` received in an earlier
    /// session and has not released.
    private func withOvertaken(
        _ body: (
            _ first: QueueConsumer, _ second: QueueConsumer, _ third: QueueConsumer, _ job: UInt64,
            _ jobs: ClusterClient<Queue>
        ) async throws -> Void
    ) async throws {
        try await withNodes(1) { nodes in
            let client = try await FlotillaClient.connect(to: [nodes[0].store.node.address])
            let name = try ClusterName("jobs")
            _ = try await client.startCluster(name, machine: "queue", nodes: [nodes[0].store.node.name])
            let jobs = client.cluster(name, of: Queue.self)
            let first = try await jobs.consume(prefetch: 10)
            let second = try await jobs.consume(prefetch: 10)
            let third = try await jobs.consume(prefetch: 10)
            _ = try await jobs.process(.enqueue(ByteBuffer(string: "job")))
            let taken = try #require(try await next(first, within: .seconds(10)))
            // Replace the session, as if the client had been partitioned for longer than its lease.
            try await changeSession(of: client, with: jobs)
            #expect(try await next(second, within: .seconds(10))?.count == 2)
            try await body(first, second, third, taken.id, jobs)
            withExtendedLifetime((first, second, third)) {}
            await client.shutdown()
        }
    }

    @Test func `a late giveBack does not take a message from the consumer that now holds it`() async throws {
        try await withOvertaken { first, second, third, job, _ in
            #expect(try await first.giveBack([job]) == 0)
            let again = try await next(third, within: .seconds(2))
            #expect(again == nil, "delivery \(again?.count ?? 0) of a job that another still works on")
            #expect(try await second.settle([job]) == 1)
        }
    }

    @Test func `a late reject does not make a dead letter of a message that another consumer now holds`() async throws {
        try await withOvertaken { first, second, _, job, jobs in
            #expect(try await first.reject([job]) == 0)
            #expect(try await second.settle([job]) == 1, "it was done, and is a dead letter")
            guard case .status(let status) = try await jobs.query(.status) else {
                Issue.record("no status")
                return
            }
            #expect(status.dead == 0)
        }
    }
}

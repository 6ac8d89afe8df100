import Dispatch
import FlotillaClient
import FlotillaMachines
import FlotillaWire
import NIOCore
import TestSupport
import Testing

/// Tests a message that one consumer gives back, and that another consumer of the same client receives before the first
/// consumer gets its reply.
@Suite(.serialized, .timeLimit(.minutes(2)), .realTime) struct GiveBackTests {
    /// A task executor that delays every job by 300 ms, to simulate an overloaded host.
    private final class LateExecutor: TaskExecutor {
        func enqueue(_ job: consuming ExecutorJob) {
            let job = UnownedJob(job)
            DispatchQueue.global().asyncAfter(deadline: .now() + .milliseconds(300)) { [self] in
                job.runSynchronously(on: asUnownedTaskExecutor())
            }
        }
    }

    @Test func `unsettled messages go to another worker when their worker stops`() async throws {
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
            let busy = LateExecutor()
            let giving = Task(executorPreference: busy) { try await first.giveBack([taken.id], after: .zero) }
            #expect(try await next(second, within: .seconds(10))?.count == 2)
            #expect(try await giving.value == 1)
            try await second.stop()
            let again = try await next(third, within: .seconds(5))
            let answer = try await jobs.query(.status)
            #expect(again?.count == 3, "the queue says: \(answer)")
            withExtendedLifetime(busy) {}
            await client.shutdown()
        }
    }
}

import Dispatch
import FlotillaClient
import FlotillaMachines
import FlotillaStore
import FlotillaWire
import NIOCore
import TestSupport
import Testing

/// A worker gives a message back, and another worker of the same client takes it before the first has its answer.
@Suite(.serialized, .timeLimit(.minutes(2)), .realTime) struct GiveBackTests {
    /// Runs tasks a moment late, as a busy host does.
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

import FlotillaMachines
import FlotillaTestNode
import FlotillaWire
import NIOCore
import TestSupport
import Testing

@testable import FlotillaClient

/// Runs each step of a task at once, on the thread that resumes the task.
private final class ResumingThread: TaskExecutor {
    func enqueue(_ job: consuming ExecutorJob) { job.runSynchronously(on: asUnownedTaskExecutor()) }
}

/// Workers ask for the messages of a cluster that is no queue.
@Suite(.timeLimit(.minutes(1)), .realTime) struct QueueFailureTests {
    @Test func `a worker that begins while another one learns of a failure learns of it too`() async throws {
        try await Bench.with { cluster in
            let leads = cluster.leads(Adder())
            return [
                { received in
                    guard !received.commands.isEmpty else { return leads(received) }
                    // The replies of another state machine.
                    let replies = received.commands.map { item in
                        (correlation: item.correlation, index: LogIndex(1), reply: ByteBuffer())
                    }
                    return [cluster.results(replies, from: cluster.nodes[0])]
                }
            ]
        } _: { bench in
            let jobs = bench.client.cluster(bench.cluster.name, of: Queue.self)
            // A deadline: the end of the client ends a wait in vain, without an error.
            let limit = Task {
                try await Task.sleep(for: .seconds(10))
                await bench.client.shutdown()
            }
            defer { limit.cancel() }
            // The second call begins within the very step that tells the first one about the failure.
            let executor = ResumingThread()
            let codes = await Task(executorPreference: executor) {
                let first = await code { _ = try await jobs.consume(prefetch: 1) }
                let second = await code { _ = try await jobs.consume(prefetch: 1) }
                return [first, second]
            }.value
            withExtendedLifetime(executor) {}
            #expect(codes == [.malformed, .malformed])
        }
    }
}

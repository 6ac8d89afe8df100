import FlotillaMachines
import FlotillaTestNode
import FlotillaWire
import NIOCore
import TestSupport
import Testing

@testable import FlotillaClient

/// A task executor that runs each job synchronously, on the thread that resumes the task.
private final class ResumingThread: TaskExecutor {
    func enqueue(_ job: consuming ExecutorJob) { job.runSynchronously(on: asUnownedTaskExecutor()) }
}

/// Tests queue consumers on a cluster that does not run the queue state machine.
@Suite(.timeLimit(.minutes(1)), .realTime) struct QueueFailureTests {
    @Test func `a consume call that starts while an earlier call is failing gets the error too`() async throws {
        try await Bench.with { cluster in
            let leads = cluster.leads(Adder())
            return [
                { received in
                    guard !received.commands.isEmpty else { return leads(received) }
                    // Return empty replies, which cannot be decoded as queue replies.
                    let replies = received.commands.map { item in
                        (correlation: item.correlation, index: LogIndex(1), reply: ByteBuffer())
                    }
                    return [cluster.results(replies, from: cluster.nodes[0])]
                }
            ]
        } _: { bench in
            let jobs = bench.client.cluster(bench.cluster.name, running: nil, of: Queue.self)
            // Shut the client down after 10 seconds, so that a hanging `consume` call returns and the test fails.
            let limit = Task {
                try await Task.sleep(for: .seconds(10))
                await bench.client.shutdown()
            }
            defer { limit.cancel() }
            // With this executor, the second call starts synchronously while the first call is being resumed with its
            // error.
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

import Dispatch
import FlotillaMachine
import FlotillaTestNode
import FlotillaWire
import NIOCore
import TestSupport
import Testing

@testable import FlotillaClient

/// Tests a short command that is queued behind a large command at the client's byte limit. When the large command is
/// cancelled, the short command must be admitted, although no command in flight has completed.
@Suite(.timeLimit(.minutes(1)), .realTime) struct WaitingCommandTests {
    /// Returns whether a command is waiting at the client's limit of operations in flight. In that state, even an empty
    /// submission is rejected.
    private func hasWaitingCommand(_ client: FlotillaClient) -> Bool {
        let (_, _, refusal) = client.submissions.submit(
            count: 0, route: 0, kind: .command, sink: .pipeline(0), deadline: .distantFuture
        ) { _, _ in 0 }
        return refusal != nil
    }

    @Test func `cancelling a command that waits at the client's limit admits the next command`() async throws {
        try await Bench.with { configuration in
            configuration.exactlyOnce = false
            configuration.openCommandBytes = 1_000
        } scripts: { cluster in
            let leads = cluster.leads(Blob())
            // The node never replies to large commands.
            return [{ received in received.commands.contains { $0.body.readableBytes > 500 } ? [] : leads(received) }]
        } _: { bench in
            let blobs = bench.client.cluster(bench.cluster.name, running: nil, of: Blob.self)
            let long = Blob.Bytes(buffer: ByteBuffer(repeating: 1, count: 600))
            let short = Blob.Bytes(buffer: ByteBuffer(repeating: 2, count: 10))
            let open = Task { try await blobs.process(long, timeout: .seconds(50)) }
            await bench.nodes[0].wait { received in received.contains { !$0.commands.isEmpty } }
            let waiting = Task { try await blobs.process(long, timeout: .seconds(50)) }
            while !hasWaitingCommand(bench.client) { await Task.yield() }
            let pipeline = blobs.pipeline(openCommands: 1, timeout: .seconds(10))
            try await pipeline.submit(short, correlation: 1)
            pipeline.finish()
            waiting.cancel()
            var replies: [Blob.Bytes?] = []
            for await batch in pipeline.notifications {
                for command in batch.commands { replies.append(try? command.result.get().reply) }
            }
            #expect(replies == [short])
            open.cancel()
        }
    }

    /// A task executor that runs jobs one at a time, in the order in which they were enqueued.
    private final class InOrder: TaskExecutor {
        private let queue = DispatchQueue(label: "in order")

        func enqueue(_ job: consuming ExecutorJob) {
            let job = UnownedJob(job)
            queue.async { [self] in job.runSynchronously(on: asUnownedTaskExecutor()) }
        }
    }

    @Test func `cancelling a waiting submitter of an AsyncPipeline admits the next submitter`() async throws {
        let gate = PipelineGate<Adder>(countLimit: 10, byteLimit: 100, shutdownLimit: .seconds(5))
        try await gate.acquire(1, bytes: 60)
        let executor = InOrder()
        let long = Task(executorPreference: executor) { try await gate.acquire(2, bytes: 60) }
        let short = Task(executorPreference: executor) { try await gate.acquire(3, bytes: 10) }
        // Run empty tasks on the serial executor, so that both submitters have started to wait.
        for _ in 1...10 { await Task(executorPreference: executor) {}.value }
        long.cancel()
        let limit = Task {
            // This sleep is only a timeout, after which the test fails instead of hanging.
            try await Task.sleep(for: .seconds(10))
            short.cancel()
        }
        let result = await short.result
        limit.cancel()
        #expect(throws: Never.self) { try result.get() }
        withExtendedLifetime(executor) {}
    }
}

import Dispatch
import FlotillaMachine
import FlotillaTestNode
import FlotillaWire
import NIOCore
import TestSupport
import Testing

@testable import FlotillaClient

/// A long command waits for room, and a short one behind it. When the long one gives up, there is room for the short one,
/// although no open command has ended.
@Suite(.timeLimit(.minutes(1)), .realTime) struct WaitingCommandTests {
    /// Whether a command waits for room in the client. Even an empty submission is refused then.
    private func hasWaitingCommand(_ client: FlotillaClient) -> Bool {
        let (_, _, refusal) = client.submissions.submit(
            count: 0, route: 0, kind: .command, sink: .pipeline(0), deadline: .distantFuture
        ) { _, _ in 0 }
        return refusal != nil
    }

    @Test func `a caller that gives up lets the next command in`() async throws {
        try await Bench.with { configuration in
            configuration.exactlyOnce = false
            configuration.openCommandBytes = 1_000
        } scripts: { cluster in
            let leads = cluster.leads(Blob())
            // Long commands are never answered.
            return [{ received in received.commands.contains { $0.body.readableBytes > 500 } ? [] : leads(received) }]
        } _: { bench in
            let blobs = bench.client.cluster(bench.cluster.name, of: Blob.self)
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

    /// Runs tasks one at a time, in the order in which they were made.
    private final class InOrder: TaskExecutor {
        private let queue = DispatchQueue(label: "in order")

        func enqueue(_ job: consuming ExecutorJob) {
            let job = UnownedJob(job)
            queue.async { [self] in job.runSynchronously(on: asUnownedTaskExecutor()) }
        }
    }

    @Test func `a submitter of a pipeline that is cancelled lets the next one in`() async throws {
        let gate = PipelineGate<Adder>(countLimit: 10, byteLimit: 100, shutdownLimit: .seconds(5))
        try await gate.acquire(1, bytes: 60)
        let executor = InOrder()
        let long = Task(executorPreference: executor) { try await gate.acquire(2, bytes: 60) }
        let short = Task(executorPreference: executor) { try await gate.acquire(3, bytes: 10) }
        // Each of these runs after the submitters have begun to wait.
        for _ in 1...10 { await Task(executorPreference: executor) {}.value }
        long.cancel()
        let limit = Task {
            // The time limit: no state is waited for.
            try await Task.sleep(for: .seconds(10))
            short.cancel()
        }
        let result = await short.result
        limit.cancel()
        #expect(throws: Never.self) { try result.get() }
        withExtendedLifetime(executor) {}
    }
}

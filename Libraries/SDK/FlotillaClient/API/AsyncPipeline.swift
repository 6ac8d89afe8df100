import DequeModule
import FlotillaMachine
import FlotillaWire
import NIOCore
import Synchronization

/// A pipeline that keeps many commands in flight, and reports their results as an asynchronous sequence.
///
/// A command is outstanding until you have read its notification, and `submit` suspends while too many commands are
/// outstanding. Submit commands in one task, and read ``notifications`` in another task.
///
/// During a graceful shutdown, the pipeline closes if either task waits for longer than both the pipeline's and the
/// client's timeout. `submit` then throws `CancellationError`, and the sequence finishes after the results of all
/// submitted commands.
public final class AsyncPipeline<Machine: StateMachine>: Sendable {
    private let gate: PipelineGate<Machine>
    private let pipeline: Pipeline<Machine>

    init(_ cluster: ClusterClient<Machine>, openCommands: Int, openBytes: Int, timeout: Duration?) {
        let gate = PipelineGate<Machine>(
            countLimit: openCommands, byteLimit: openBytes,
            shutdownLimit: max(timeout ?? .zero, cluster.client.configuration.timeout))
        self.gate = gate
        pipeline = Pipeline(cluster, timeout: timeout) { gate.deliver($0) }
    }

    deinit { gate.finish() }

    /// Submits a command, and first waits if too many commands are outstanding.
    ///
    /// - Parameters:
    ///   - command: The command to apply.
    ///   - correlation: A number that identifies the command in its notification. The number must be unique among
    ///     outstanding commands.
    /// - Throws: `CancellationError` if the task is cancelled or a graceful shutdown has closed the pipeline, or
    ///   `FlotillaError` with `tooLarge` or `shuttingDown`. In all these cases, the command was not submitted.
    public func submit(_ command: Machine.Command, correlation: UInt64) async throws {
        var item = ByteBuffer()
        CommandItem.append(hasSession: pipeline.hasSession, into: &item) { command.encode(into: &$0) }
        try await gate.acquire(correlation, bytes: item.readableBytes)
        do {
            try pipeline.submitOrWait(item, correlation: correlation)
        } catch {
            gate.release([correlation])
            throw error
        }
    }

    /// Finishes ``notifications`` after the results of the outstanding commands.
    ///
    /// Do not submit commands after this call. Releasing the pipeline also finishes the sequence.
    public func finish() { gate.finish() }

    /// The results of the commands, in batches. Only one task may read the sequence.
    public var notifications: Notifications { Notifications(gate: gate, pipeline: pipeline) }

    /// The results of a pipeline's commands, in batches.
    public struct Notifications: AsyncSequence, Sendable {
        let gate: PipelineGate<Machine>
        /// Retains the pipeline, so that the results of all outstanding commands are delivered.
        let pipeline: Pipeline<Machine>

        /// An iterator over the batches of results.
        public struct AsyncIterator: AsyncIteratorProtocol {
            let gate: PipelineGate<Machine>
            let pipeline: Pipeline<Machine>
            /// Waits for the next batch. Returns `nil` if the task is cancelled, or once the pipeline is finished and
            /// no command is outstanding.
            public mutating func next() async -> NotificationBatch<Machine>? { await gate.next() }
        }

        /// Creates an iterator. Only one task may read the sequence.
        public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(gate: gate, pipeline: pipeline) }
    }
}

extension ClusterClient {
    /// Creates a pipeline whose results are an asynchronous sequence.
    ///
    /// - Parameters:
    ///   - openCommands: The maximum number of commands whose notifications have not been read yet.
    ///   - openBytes: The maximum total size of these commands. A single command can exceed this limit.
    ///   - timeout: The time limit for each command from its submission, or `nil` for the client's timeout.
    public func pipeline(
        openCommands: Int = 1_024, openBytes: Int = 8 << 20, timeout: Duration? = nil
    ) -> AsyncPipeline<Machine> {
        AsyncPipeline(self, openCommands: max(1, openCommands), openBytes: openBytes, timeout: timeout)
    }
}

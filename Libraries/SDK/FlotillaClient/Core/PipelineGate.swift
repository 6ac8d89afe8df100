import DequeModule
import FlotillaMachine
import FlotillaWire
import Synchronization

/// Provides backpressure for an `AsyncPipeline`. Suspends submitters while too many commands are outstanding, and
/// buffers results until the consumer reads them.
final class PipelineGate<Machine: StateMachine>: Sendable {
    typealias Batch = NotificationBatch<Machine>

    fileprivate struct Submitter {
        var ticket: UInt64
        var correlation: UInt64
        var bytes: Int
        var continuation: CheckedContinuation<Bool, Never>
    }

    fileprivate struct State {
        let countLimit: Int
        let byteLimit: Int
        var openBytes: [UInt64: Int] = [:]
        var totalBytes = 0
        var submitters = Deque<Submitter>()
        var nextTicket: UInt64 = 0
        var batches = Deque<Batch>()
        var consumer: CheckedContinuation<Batch?, Never>?
        var isFinished = false
        /// Whether a graceful shutdown has closed the pipeline. Later commands are rejected, because their results
        /// would never be read.
        var isClosed = false
    }

    private let state: Mutex<State>
    private let shutdownLimit: Duration

    /// Creates a gate that limits the number and the total size of outstanding commands.
    ///
    /// - Parameter shutdownLimit: How long a submitter or the consumer waits during a graceful shutdown.
    init(countLimit: Int, byteLimit: Int, shutdownLimit: Duration) {
        state = Mutex(State(countLimit: countLimit, byteLimit: byteLimit))
        self.shutdownLimit = shutdownLimit
    }

    /// Reserves capacity for a command. Submitters that have to wait are admitted in order.
    func acquire(_ correlation: UInt64, bytes: Int) async throws {
        try Task.checkCancellation()
        let ticket: UInt64? = state.withLock { state in
            if state.admit(correlation, bytes) { return nil }
            state.nextTicket += 1
            return state.nextTicket
        }
        guard let ticket else { return }
        try await limitingAtGracefulShutdown(to: shutdownLimit, interrupt: close) {
            try await waitForCapacity(ticket, correlation, bytes)
        }
    }

    private func waitForCapacity(_ ticket: UInt64, _ correlation: UInt64, _ bytes: Int) async throws {
        let entered = await withTaskCancellationHandler {
            await withCheckedContinuation { continuation in
                let admitted: Bool? = state.withLock { state in
                    if state.isClosed { return false }
                    if state.admit(correlation, bytes) { return true }
                    state.submitters.append(
                        Submitter(ticket: ticket, correlation: correlation, bytes: bytes, continuation: continuation))
                    return nil
                }
                if let admitted { continuation.resume(returning: admitted) } else if Task.isCancelled { cancel(ticket) }
            }
        } onCancel: {
            cancel(ticket)
        }
        if !entered { throw CancellationError() }
    }

    /// Releases the capacity that the given commands reserved, and resumes the waiting submitters that now fit.
    func release(_ correlations: [UInt64]) {
        let (admitted, consumer) = state.withLock { state in
            for correlation in correlations {
                state.totalBytes -= state.openBytes.removeValue(forKey: correlation) ?? 0
            }
            var admitted: [CheckedContinuation<Bool, Never>] = []
            while let submitter = state.submitters.first, state.hasCapacity(submitter.bytes) {
                state.submitters.removeFirst()
                state.reserve(submitter.correlation, submitter.bytes)
                admitted.append(submitter.continuation)
            }
            return (admitted, state.endedConsumer())
        }
        for continuation in admitted { continuation.resume(returning: true) }
        consumer?.resume(returning: nil)
    }

    /// Passes a batch of results to the waiting consumer, or buffers the batch if no consumer is waiting.
    func deliver(_ batch: Batch) {
        let consumer = state.withLock { state -> CheckedContinuation<Batch?, Never>? in
            guard let consumer = state.consumer else {
                state.batches.append(batch)
                return nil
            }
            state.consumer = nil
            return consumer
        }
        guard let consumer else { return }
        release(batch.commands.map(\.correlation))
        consumer.resume(returning: batch)
    }

    /// Finishes the sequence of results as soon as no command is outstanding.
    func finish() {
        let consumer = state.withLock { state in
            state.isFinished = true
            return state.endedConsumer()
        }
        consumer?.resume(returning: nil)
    }

    /// Rejects waiting and future submitters, and finishes the sequence after the results of the outstanding commands.
    private func close() {
        let rejected = state.withLock { state in
            state.isClosed = true
            return exchange(&state.submitters, with: [])
        }
        for submitter in rejected { submitter.continuation.resume(returning: false) }
        finish()
    }

    /// The next batch; `nil` at the end of the sequence.
    func next() async -> Batch? {
        await limitingAtGracefulShutdown(to: shutdownLimit, interrupt: close) { await waitForBatch() }
    }

    private func waitForBatch() async -> Batch? {
        let batch = await withTaskCancellationHandler {
            await withCheckedContinuation { (continuation: CheckedContinuation<Batch?, Never>) in
                let ready: Batch?? = state.withLock { state in
                    if let batch = state.batches.popFirst() { return .some(.some(batch)) }
                    precondition(state.consumer == nil, "two tasks take the notifications of one pipeline")
                    if Task.isCancelled || state.isOver { return .some(.none) }
                    state.consumer = continuation
                    return .none
                }
                if let ready {
                    if let ready { release(ready.commands.map(\.correlation)) }
                    continuation.resume(returning: ready)
                }
            }
        } onCancel: {
            let consumer = state.withLock { state in
                defer { state.consumer = nil }
                return state.consumer
            }
            consumer?.resume(returning: nil)
        }
        return batch
    }

    private func cancel(_ ticket: UInt64) {
        let continuation = state.withLock { state -> CheckedContinuation<Bool, Never>? in
            guard let position = state.submitters.firstIndex(where: { $0.ticket == ticket }) else { return nil }
            return state.submitters.remove(at: position).continuation
        }
        guard let continuation else { return }
        continuation.resume(returning: false)
        // Admit the submitters that were queued behind the cancelled submitter, if they now fit.
        release([])
    }
}

extension PipelineGate.State {
    fileprivate init(countLimit: Int, byteLimit: Int) {
        self.countLimit = countLimit
        self.byteLimit = byteLimit
    }

    fileprivate func hasCapacity(_ bytes: Int) -> Bool {
        openBytes.isEmpty || (openBytes.count < countLimit && totalBytes + bytes <= byteLimit)
    }

    /// Reserves capacity if that is possible without waiting.
    fileprivate mutating func admit(_ correlation: UInt64, _ bytes: Int) -> Bool {
        guard !isClosed, submitters.isEmpty, hasCapacity(bytes) else { return false }
        reserve(correlation, bytes)
        return true
    }

    fileprivate mutating func reserve(_ correlation: UInt64, _ bytes: Int) {
        precondition(openBytes[correlation] == nil, "correlation \(correlation) is open already")
        openBytes[correlation] = bytes
        totalBytes += bytes
    }

    fileprivate var isOver: Bool { isFinished && openBytes.isEmpty && submitters.isEmpty && batches.isEmpty }

    /// Removes and returns the waiting consumer's continuation if no more batches will arrive, and returns `nil`
    /// otherwise.
    fileprivate mutating func endedConsumer() -> CheckedContinuation<NotificationBatch<Machine>?, Never>? {
        guard isOver else { return nil }
        defer { consumer = nil }
        return consumer
    }
}

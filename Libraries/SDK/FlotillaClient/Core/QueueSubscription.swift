import DequeModule
import FlotillaMachines
import FlotillaWire
import ServiceLifecycle
import Synchronization

/// The subscription that all consumers of a client share for one queue.
///
/// The queue sees them as one consumer, since they use the client's only session with it. One task receives the
/// messages and hands each to one of the consumers. Another task sends the queue commands about the consumers, and
/// repeats each until it is answered.
final class QueueSubscription: Sendable {
    struct State {
        /// How many unsettled messages the consumers may hold together.
        var prefetch: UInt32 = 1
        var consumers: Set<UInt64> = []
        var lastNumber: UInt64 = 0
        var messages = HeldMessages()
        var waiting = Deque<Waiter>()
        /// How many messages the consumers may work on at a time, as the queue is told. If the client dies, the queue counts
        /// only the deliveries of so many.
        var working: UInt32 = 1
        /// Whether the last consumer has not worked on its messages.
        var hasOnlyLooked = false
        /// Rises with each new session. Replies to commands of earlier sessions are ignored.
        var epoch = 0
        /// What the queue has confirmed; `nil` if the client is not subscribed.
        var subscribed: Subscription?
        /// Whether a `consume` or `leave` was sent and not answered, so the queue may know something else than
        /// `subscribed`.
        var isUncertain = false
        /// Whether a `leave` was sent and not answered. The messages that the client has may be others' by now.
        var isLeaving = false
        /// The index at which the session has last left the queue. Deliveries from before that are out of date.
        var leftAt = LogIndex.zero
        var needsResume = false
        var isSending = false
        /// Resumed once the queue knows all about the consumers, or a command has failed.
        var sendWaiters: [(number: UInt64, continuation: CheckedContinuation<Void, any Error>)] = []
        /// Set when there are no more messages, since the cluster is gone or there are no consumers.
        var end: Result<Void, FlotillaError>?
        /// The task that receives the messages.
        var receiveTask: Task<Void, Never>?
    }

    /// What the queue is told about the client's consumers.
    struct Subscription: Equatable {
        var prefetch: UInt32
        var working: UInt32
    }

    /// A consumer that waits for its next message.
    struct Waiter {
        var number: UInt64
        var consumer: UInt64
        var continuation: CheckedContinuation<Queue.Delivery?, any Error>
    }

    let queue: ClusterClient<Queue>
    let state = Mutex(State())

    init(_ queue: ClusterClient<Queue>, leftAt: LogIndex) {
        self.queue = queue
        state.withLock { $0.leftAt = leftAt }
    }

    // MARK: Messages

    /// Receives messages until the sequence ends.
    func receiveAll(_ messages: SessionMessages<Queue>) async {
        var iterator = messages.ignoringGracefulShutdown.makeAsyncIterator()
        var end: Result<Void, FlotillaError> = .success(())
        while true {
            do throws(FlotillaError) {
                guard let message = try await iterator.next() else { return finish(end) }
                handle(message)
                end = .success(())
            } catch {
                // After a message that can't be decoded, others may follow. After the end of the cluster, none do.
                end = .failure(error)
            }
        }
    }

    private func handle(_ message: SessionMessage<Queue>) {
        switch message {
        case .message(let deliveries, _):
            state.withLock { state in
                guard deliveries.since == .zero || deliveries.since > state.leftAt else { return }
                for delivery in deliveries.list { state.messages.add(delivery) }
            }
            deliver()
        case .interrupted:
            state.withLock { $0.needsResume = true }
            startSending()
        case .sessionChanged:
            state.withLock { $0.startNewSession() }
            startSending()
        case .applied: break
        }
    }

    /// Hands messages to the waiting consumers, in order.
    func deliver() {
        while let (waiter, delivery) = state.withLock({ $0.nextPair() }) {
            waiter.continuation.resume(returning: delivery)
        }
        if state.withLock({ $0.wantsMoreInHand }) { startSending() }
    }

    private func finish(_ end: Result<Void, FlotillaError>) {
        let (waiting, sendWaiters) = state.withLock { state in
            state.end = state.end ?? end
            defer { (state.waiting, state.sendWaiters) = ([], []) }
            return (state.waiting, state.sendWaiters)
        }
        removeFromClient()
        for waiter in waiting {
            switch end {
            case .success: waiter.continuation.resume(returning: nil)
            case .failure(let error): waiter.continuation.resume(throwing: error)
            }
        }
        for waiter in sendWaiters { waiter.continuation.resume(with: end.mapError { $0 as any Error }) }
    }

    /// Removes the subscription from the client. The client's next consumer starts a new one.
    func removeFromClient() {
        queue.client.queueSubscriptions.withLock { all in
            if all[queue.name] === self { all[queue.name] = nil }
        }
    }

    // MARK: Consumers

    /// Starts to receive messages. There must be a consumer.
    func start(_ messages: SessionMessages<Queue>) {
        let receiveTask = Task { await receiveAll(messages) }
        state.withLock { $0.receiveTask = receiveTask }
    }

    /// Adds a consumer.
    ///
    /// - Returns: its number; `nil` if the subscription has ended.
    func addConsumer(prefetch: UInt32) -> UInt64? {
        state.withLock { state in
            guard state.end == nil else { return nil }
            state.prefetch = prefetch
            // An earlier subscription may have left messages with the session. `resume` has the queue send them again.
            if state.lastNumber == 0 { state.needsResume = true }
            state.lastNumber += 1
            state.consumers.insert(state.lastNumber)
            state.hasOnlyLooked = false
            return state.lastNumber
        }
    }

    /// Removes a consumer. Its messages are given back to the queue.
    func removeConsumer(_ consumer: UInt64) {
        let waiting = state.withLock { state in
            state.consumers.remove(consumer)
            state.messages.returnMessages(of: consumer)
            let waiting = state.waiting.filter { $0.consumer == consumer }
            state.waiting.removeAll { $0.consumer == consumer }
            return waiting
        }
        for waiter in waiting { waiter.continuation.resume(returning: nil) }
        startSending()
    }

    /// Removes all consumers, since the client is shut down.
    func removeAllConsumers() {
        for consumer in state.withLock({ $0.consumers }) { removeConsumer(consumer) }
    }

    /// Waits for the next message of a consumer. Returns `nil` if the consumer has stopped, the client was shut down,
    /// the task is cancelled, or a graceful shutdown has begun.
    func next(for consumer: UInt64) async throws -> Queue.Delivery? {
        guard acceptsNewWork else { return nil }
        let number = state.withLock { state in
            state.lastNumber += 1
            return state.lastNumber
        }
        return try await withTaskCancellationOrGracefulShutdownHandler {
            try await withCheckedThrowingContinuation { continuation in
                let end = state.withLock { state -> Result<Void, FlotillaError>? in
                    if let end = state.end { return end }
                    guard state.consumers.contains(consumer), !Task.isCancelled else { return .success(()) }
                    state.waiting.append(Waiter(number: number, consumer: consumer, continuation: continuation))
                    return nil
                }
                switch end {
                case .success?: continuation.resume(returning: nil)
                case .failure(let error)?: continuation.resume(throwing: error)
                // The shutdown handler may have run before the waiter was added. This check must be outside the lock,
                // because the handler is called with the lock that the check takes.
                case nil: if acceptsNewWork { deliver() } else { endWait(number) }
                }
            }
        } onCancelOrGracefulShutdown: {
            self.endWait(number)
        }
    }

    /// Resumes a waiter without a message, unless the waiter was already resumed.
    private func endWait(_ number: UInt64) {
        let waiter = state.withLock { state in
            state.waiting.firstIndex { $0.number == number }.map { state.waiting.remove(at: $0) }
        }
        waiter?.continuation.resume(returning: nil)
    }
}

extension QueueSubscription.State {
    /// The next waiting consumer, with its message.
    fileprivate mutating func nextPair() -> (QueueSubscription.Waiter, Queue.Delivery)? {
        guard !isLeaving, let waiter = waiting.first, messages.hasNext, mayWorkOnMore(),
            let delivery = messages.assignNext(for: waiter.consumer)
        else { return nil }
        waiting.removeFirst()
        return (waiter, delivery)
    }

    /// Whether the queue knows that the consumers may work on one more message. It must know that before they get the
    /// message: if that kills the process at once, its delivery has to count.
    private mutating func mayWorkOnMore() -> Bool {
        let known = subscribed?.working ?? 1
        let next = UInt32(clamping: messages.inHand + 1)
        guard next > known else { return true }
        // Up to twice as many each time, so that many consumers don't wait for as many answers.
        working = max(working, next, min(known * 2, prefetch))
        return false
    }

    /// Whether the consumers want to work on more messages than the queue knows.
    fileprivate var wantsMoreInHand: Bool { subscribed.map { $0.working < working } ?? false }

    /// Starts again for a new session, which holds no messages and is not subscribed yet.
    fileprivate mutating func startNewSession() {
        epoch += 1
        messages = HeldMessages()
        subscribed = nil
        isLeaving = false
        leftAt = .zero
        needsResume = false
    }
}

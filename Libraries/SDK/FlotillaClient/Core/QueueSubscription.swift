import DequeModule
import FlotillaMachines
import FlotillaWire
import ServiceLifecycle
import Synchronization

/// The subscription that all consumers of a client share for one queue.
///
/// The queue sees these consumers as a single consumer, because they share the client's session. One task receives the
/// messages and passes each message to one consumer. Another task sends the commands that update the subscription, and
/// retries them after temporary failures.
final class QueueSubscription: Sendable {
    struct State {
        /// How many unsettled messages the consumers may hold together.
        var prefetch: UInt32 = 1
        var consumers: Set<UInt64> = []
        var lastNumber: UInt64 = 0
        var messages = HeldMessages()
        var waiting = Deque<Waiter>()
        /// The number of messages that the consumers may process concurrently, as reported to the queue. If the client
        /// crashes, the queue increases the delivery count of only this many messages.
        var working: UInt32 = 1
        /// The number of places by which `prefetch` is lowered for now.
        var withheld: UInt32 = 0
        /// Incremented for each new session, so that replies to commands of earlier sessions can be ignored.
        var epoch = 0
        /// The subscription settings that the queue has confirmed, or `nil` if the client is not subscribed.
        var subscribed: Subscription?
        /// Whether a `consume` or `leave` command was sent without a reply so far, so that the queue's state may differ
        /// from `subscribed`.
        var isUncertain = false
        /// Whether a `leave` command was sent without a reply so far. The queue may already have reassigned this
        /// client's messages.
        var isLeaving = false
        /// The log index of the session's last `leave` command. Deliveries from before that index are outdated and are
        /// ignored.
        var leftAt = LogIndex.zero
        var needsResume = false
        var isSending = false
        /// The callers of `waitUntilSent`, which resume when all pending commands are confirmed or a command has
        /// failed.
        var sendWaiters: [(number: UInt64, continuation: CheckedContinuation<Void, any Error>)] = []
        /// The final result of the subscription, or `nil` while it is active. Set when the message stream finishes or
        /// the last consumer has stopped.
        var end: Result<Void, FlotillaError>?
        /// The task that receives the messages.
        var receiveTask: Task<Void, Never>?
    }

    /// The subscription settings that the client sends to the queue in a `consume` command.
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
                // Keep reading, because the message sequence continues after a message that cannot be decoded. Store
                // the error, so that the consumers receive it if the sequence finishes instead.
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

    /// Starts the task that receives the session's messages. At least one consumer must have been added.
    func start(_ messages: SessionMessages<Queue>) {
        let receiveTask = Task { await receiveAll(messages) }
        state.withLock { $0.receiveTask = receiveTask }
    }

    /// Adds a consumer.
    ///
    /// - Returns: The consumer's number, or `nil` if the subscription has finished.
    func addConsumer(prefetch: UInt32) -> UInt64? {
        state.withLock { state in
            guard state.end == nil else { return nil }
            state.prefetch = prefetch
            // For the first consumer, send `resume`, so that the queue resends any messages that an earlier
            // subscription of this session still holds.
            if state.lastNumber == 0 { state.needsResume = true }
            state.lastNumber += 1
            state.consumers.insert(state.lastNumber)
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
        if !Task.isCancelled, let delivery = nextIfPresent(for: consumer) { return delivery }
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
                // Check for a graceful shutdown again, because the shutdown handler may have run before this waiter was
                // added. Do so outside the `state` lock to avoid a deadlock: `acceptsNewWork` takes another lock, which
                // is held while the handler runs.
                case nil: if acceptsNewWork { deliver() } else { endWait(number) }
                }
            }
        } onCancelOrGracefulShutdown: {
            self.endWait(number)
        }
    }

    /// Returns the next message of a consumer if that needs no wait.
    func nextIfPresent(for consumer: UInt64) -> Queue.Delivery? {
        state.withLock { state in
            guard state.end == nil, state.waiting.isEmpty, state.consumers.contains(consumer) else { return nil }
            return state.assignNext(for: consumer)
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
    /// Removes and returns the first waiting consumer with the message assigned to it, or returns `nil` if no message
    /// can be delivered now.
    fileprivate mutating func nextPair() -> (QueueSubscription.Waiter, Queue.Delivery)? {
        guard let waiter = waiting.first, let delivery = assignNext(for: waiter.consumer) else { return nil }
        waiting.removeFirst()
        return (waiter, delivery)
    }

    fileprivate mutating func assignNext(for consumer: UInt64) -> Queue.Delivery? {
        !isLeaving && messages.hasNext && mayWorkOnMore() ? messages.assignNext(for: consumer) : nil
    }

    /// Returns whether the consumers may process one more message under `working`, the concurrency limit that the queue
    /// has confirmed, and requests a higher limit if not. The queue must know the limit first, so that it counts the
    /// delivery even if the message crashes the process immediately.
    private mutating func mayWorkOnMore() -> Bool {
        let known = subscribed?.working ?? 1
        let next = UInt32(clamping: messages.inHand + 1)
        guard next > known else { return true }
        // Double the limit, up to `prefetch`, so that many consumers do not each need a round trip to the queue.
        working = max(working, next, min(known * 2, prefetch))
        return false
    }

    /// Whether the consumers need to process more messages concurrently than the queue has confirmed so far.
    fileprivate var wantsMoreInHand: Bool { subscribed.map { $0.working < working } ?? false }

    /// Resets the state for a new session, which holds no messages and is not subscribed yet.
    fileprivate mutating func startNewSession() {
        epoch += 1
        messages = HeldMessages()
        subscribed = nil
        isLeaving = false
        leftAt = .zero
        needsResume = false
    }
}

import FlotillaMachines
import FlotillaWire
import Synchronization

/// A sequence of a queue's messages, with methods that acknowledge messages in batches.
///
/// ```swift
/// let consumer = try await jobs.consume(prefetch: 10)
/// for try await delivery in consumer {
///     try await work(on: delivery.body)
///     try await consumer.settle([delivery.id])
/// }
/// ```
///
/// Settle, reject or give back every message that you receive. The queue immediately redelivers the remaining messages
/// when the consumer stops or is released, when the client shuts down, or when the client's session expires. A message
/// can therefore be processed twice.
///
/// A consumer continues after a change of leader, connection or session. The consumers of one client share the client's
/// messages, and each message goes to one consumer.
public struct QueueConsumer: AsyncSequence, Sendable {
    let queue: ClusterClient<Queue>
    fileprivate let registration: Registration

    /// The consumer's entry in the shared subscription. The entry is removed when the last copy of the consumer and its
    /// iterators is released.
    fileprivate final class Registration: Sendable {
        let subscription: QueueSubscription
        let number: UInt64

        init?(in subscription: QueueSubscription, prefetch: UInt32) {
            guard let number = subscription.addConsumer(prefetch: Swift.max(prefetch, 1)) else { return nil }
            self.subscription = subscription
            self.number = number
        }

        deinit { subscription.removeConsumer(number) }
    }

    /// An iterator over the consumer's messages.
    public struct Iterator: AsyncIteratorProtocol {
        fileprivate let registration: Registration

        /// Waits for the next message.
        ///
        /// Returns `nil` if the consumer has stopped, the client was shut down, the task is cancelled, or a graceful
        /// shutdown has begun.
        ///
        /// - Throws: `FlotillaError` if the queue was deleted.
        public mutating func next() async throws -> Queue.Delivery? {
            try await registration.subscription.next(for: registration.number)
        }
    }

    /// Returns an iterator. Each message goes to only one iterator.
    public func makeAsyncIterator() -> Iterator { Iterator(registration: registration) }

    /// Acknowledges and deletes up to 4,096 messages that this client holds, or that no consumer holds.
    ///
    /// - Returns: The number of deleted messages.
    /// - Throws: The errors of `ClusterClient.process(_:timeout:)`.
    @discardableResult
    public func settle(_ ids: [UInt64]) async throws -> Int { try await send(Queue.Command.settle(ids), about: ids) }

    /// Returns up to 4,096 messages to the queue, which redelivers them with exponential backoff.
    ///
    /// The delay is 1 second after the first delivery, and doubles with each delivery up to 5 minutes. A message that
    /// has reached the delivery limit becomes a dead letter instead. A queue that runs a state machine version below 3
    /// redelivers immediately.
    ///
    /// - Returns: The number of messages that were given back. Messages that this consumer does not hold are not
    ///   counted.
    /// - Throws: The errors of `ClusterClient.process(_:timeout:)`.
    @discardableResult
    public func giveBack(_ ids: [UInt64]) async throws -> Int { try await retry(ids, by: Queue.Command.retry) }

    /// Returns messages to the queue, which redelivers them after the given delay.
    ///
    /// A message that has reached the delivery limit becomes a dead letter instead.
    ///
    /// - Parameters:
    ///   - ids: The IDs of up to 4,096 messages.
    ///   - delay: The minimum time until the redelivery. Zero or a negative delay redelivers immediately.
    /// - Returns: The number of messages that were given back.
    /// - Throws: `FlotillaError` with `unsupported` if the delay is positive and the queue runs a state machine version
    ///   below 3. Nothing is given back in that case. Otherwise, the errors of `ClusterClient.process(_:timeout:)`.
    @discardableResult
    public func giveBack(_ ids: [UInt64], after delay: Duration) async throws -> Int {
        guard delay > .zero else { return try await handBack(ids, by: Queue.Command.giveBack) }
        return try await retry(ids) { .retryLater($0, milliseconds: Queue.milliseconds(of: delay)) }
    }

    /// Turns messages into dead letters, which the queue keeps but no longer delivers.
    ///
    /// - Returns: The number of messages that became dead letters.
    /// - Throws: The errors of `ClusterClient.process(_:timeout:)`.
    @discardableResult
    public func reject(_ ids: [UInt64]) async throws -> Int { try await handBack(ids, by: Queue.Command.reject) }

    /// Stops this consumer, and waits until the queue has taken back its unsettled messages.
    ///
    /// - Throws: `FlotillaError` if the queue could not be informed. After a temporary failure, the client keeps
    ///   retrying in the background.
    public func stop() async throws {
        registration.subscription.removeConsumer(registration.number)
        try await registration.subscription.waitUntilSent()
    }

    /// Returns the next message if that needs no wait.
    package func nextIfPresent() -> Queue.Delivery? {
        registration.subscription.nextIfPresent(for: registration.number)
    }

    /// Lowers the prefetch limit by one until `restorePlace()` is called, because a job occupies a place although its
    /// message is given back.
    package func withholdPlace() async {
        registration.subscription.state.withLock { $0.withheld += 1 }
        // After a temporary failure, the client keeps retrying in the background. Any other error also ends the job's
        // next command.
        try? await registration.subscription.waitUntilSent()
    }

    package func restorePlace() {
        registration.subscription.state.withLock { $0.withheld -= 1 }
        registration.subscription.startSending()
    }

    /// Stops this consumer without waiting for the queue's confirmation.
    package func leave() { registration.subscription.removeConsumer(registration.number) }

    /// Gives back only messages that this consumer has received, so that a prefetched message is never delayed.
    private func retry(_ ids: [UInt64], by command: ([UInt64]) -> Queue.Command) async throws -> Int {
        let received = registration.subscription.state.withLock { state in
            ids.filter { state.messages.isAssigned($0, to: registration.number) }
        }
        return try await handBack(received, by: command)
    }

    /// Sends a command for those of `ids` that this consumer still holds. After a disconnect, the queue may have
    /// redelivered some messages to another consumer of this client, which keeps them.
    private func handBack(_ ids: [UInt64], by command: ([UInt64]) -> Queue.Command) async throws -> Int {
        let own = registration.subscription.state.withLock {
            $0.messages.beginRelease(of: ids, by: registration.number)
        }
        guard !own.isEmpty else { return 0 }
        return try await send(command(own), about: own)
    }

    private func send(_ command: Queue.Command, about ids: [UInt64]) async throws -> Int {
        // Record the messages' delivery counts before sending the command. The queue may redeliver a message before the
        // reply arrives, and that new delivery must not be marked as released.
        let deliveries = registration.subscription.state.withLock { $0.messages.deliveries(of: ids) }
        guard case .done(let count) = try await queue.process(command).reply else {
            throw FlotillaError(.sessionExpired, "the queue does not know the consumer's session")
        }
        registration.subscription.state.withLock { $0.messages.release(deliveries) }
        return count
    }
}

extension ClusterClient where Machine == Queue {
    /// Subscribes to the queue, and returns a consumer of its messages.
    ///
    /// The queue treats all consumers of one client as a single consumer, and the client distributes the messages among
    /// them.
    ///
    /// - Parameters:
    ///   - prefetch: The maximum number of unsettled messages that this client's consumers hold in total, from 1 to
    ///     4,096. The most recent call sets the value.
    ///   - timeout: The time limit for opening the client's session, or `nil` to use `ClientConfiguration.timeout`.
    /// - Throws: The errors of `ClusterClient.messages(timeout:)`, or the error with which the subscription failed.
    public func consume(prefetch: UInt32, timeout: Duration? = nil) async throws -> QueueConsumer {
        let known = client.queueSubscriptions.withLock { $0[name] }
        if let registration = known.flatMap({ QueueConsumer.Registration(in: $0, prefetch: prefetch) }) {
            return try await begin(registration)
        }
        let messages: SessionMessages<Queue>
        do { (_, messages) = try await self.messages(timeout: timeout) } catch { throw error.orCancellation }
        let leftAt = await withSession { $0.leftQueueAt } ?? .zero
        let (registration, isFirst) = client.queueSubscriptions.withLock { all -> (QueueConsumer.Registration?, Bool) in
            // Reuse the existing subscription if another task has subscribed to the queue in the meantime.
            if let registration = all[name].flatMap({ QueueConsumer.Registration(in: $0, prefetch: prefetch) }) {
                return (registration, false)
            }
            let subscription = QueueSubscription(self, leftAt: leftAt)
            all[name] = subscription
            return (QueueConsumer.Registration(in: subscription, prefetch: prefetch), true)
        }
        guard let registration else { throw FlotillaError(.shuttingDown, "the client was shut down") }
        if isFirst { registration.subscription.start(messages) }
        return try await begin(registration)
    }

    private func begin(_ registration: QueueConsumer.Registration) async throws -> QueueConsumer {
        try await registration.subscription.waitUntilSent()
        return QueueConsumer(queue: self, registration: registration)
    }
}

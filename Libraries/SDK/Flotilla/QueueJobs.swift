import FlotillaClient
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import Foundation
import NIOCore
import ServiceLifecycle
import Synchronization

/// The sequence of jobs that a worker receives from a queue, as returned by `jobs(prefetch:)`.
public struct QueueJobs: AsyncSequence, Sendable {
    let queue: ClusterClient<Queue>
    let prefetch: Int

    /// An iterator over jobs. When the iterator is released, the queue redelivers its unsettled jobs. During a graceful
    /// shutdown, the queue redelivers them only when the jobs have been released too.
    public struct Iterator: AsyncIteratorProtocol {
        /// Stops the queue consumer when the iterator is released. Jobs do not retain this object, so the consumer
        /// stops even if a job outlives the loop. During a graceful shutdown, jobs may still be running in other tasks,
        /// and the consumer stops with the last job.
        private final class Loop: Sendable {
            let consumer: QueueConsumer
            init(_ consumer: QueueConsumer) { self.consumer = consumer }
            deinit { if acceptsNewWork || Task.isCancelled { consumer.leave() } }
        }

        fileprivate let queue: ClusterClient<Queue>
        fileprivate let prefetch: Int
        private var loop: Loop?

        fileprivate init(_ jobs: QueueJobs) {
            queue = jobs.queue
            prefetch = jobs.prefetch
        }

        /// Waits for the next job.
        ///
        /// - Returns: The job, or `nil` after a client shutdown, a task cancellation or a graceful shutdown.
        /// - Throws: `FlotillaError` if `prefetch` is out of range, if the queue is unreachable at the first call, or
        ///   if the queue is deleted.
        public mutating func next() async throws -> QueueJob? {
            guard acceptsNewWork else { return nil }
            do {
                guard let loop = try await begun() else { return nil }
                var deliveries = loop.consumer.makeAsyncIterator()
                return try await deliveries.next().map { QueueJob($0, of: loop.consumer) }
            } catch is CancellationError { return nil }
        }

        /// Returns the iterator's consumer, and subscribes to the queue on the first call. Returns `nil` if a graceful
        /// shutdown interrupts the subscription.
        private mutating func begun() async throws -> Loop? {
            if let loop { return loop }
            guard (1...Int(Queue.Settings.prefetchMax)).contains(prefetch) else {
                throw FlotillaError(
                    .invalidArgument, "prefetch \(prefetch): 1 to \(Queue.Settings.prefetchMax) are possible")
            }
            loop = try await untilGracefulShutdown { [queue, prefetch] in
                Loop(try await queue.consume(prefetch: UInt32(prefetch)))
            }
            return loop
        }
    }

    /// Returns an iterator, which subscribes to the queue when the first job is requested.
    public func makeAsyncIterator() -> Iterator { Iterator(self) }
}

/// A message that a worker holds until the worker settles it, gives it back or rejects it.
public struct QueueJob: ByteContent, Sendable {
    /// The message's ID, which is the same for every delivery.
    public var id: UInt64 { delivery.id }
    /// The number of deliveries, including this delivery and any that a client only prefetched.
    public var deliveries: Int { Int(delivery.count) }
    /// The message body.
    public var content: ByteBuffer { delivery.body }
    /// The name of the message's group, if it has one.
    public var group: String? { delivery.group }
    /// The named values that were enqueued with the body.
    public var attributes: [String: String] { delivery.attributes }
    /// When the message was enqueued, or `nil` if the queue ran a state machine version below 4 then.
    public var enqueuedAt: Date? { delivery.enqueuedAt?.date }
    /// When the message was first delivered, if the queue has recorded that.
    public var firstDeliveredAt: Date? { delivery.firstDeliveredAt?.date }

    let consumer: QueueConsumer
    private let delivery: Queue.Delivery
    private let progress = Progress()

    private final class Progress: Sendable { let isFinished = Atomic(false) }

    /// Whether the queue has responded to an attempt to settle, give back or reject this job.
    var isFinished: Bool { progress.isFinished.load(ordering: .relaxed) }

    /// Records the queue's response, which is the number of affected messages.
    private func finish(with count: Int) -> Bool {
        progress.isFinished.store(true, ordering: .relaxed)
        return count > 0
    }

    init(_ delivery: Queue.Delivery, of consumer: QueueConsumer) {
        (self.delivery, self.consumer) = (delivery, consumer)
    }

    /// Returns the consumer's next job if that needs no wait.
    func successor() -> QueueJob? { consumer.nextIfPresent().map { QueueJob($0, of: consumer) } }

    /// Acknowledges the message and deletes it.
    ///
    /// - Returns: `false` if the queue has reassigned the message, or if the message is already deleted or a dead
    ///   letter.
    /// - Throws: The errors of `ClusterClient.process(_:timeout:)`.
    @discardableResult
    public func settle() async throws -> Bool { finish(with: try await consumer.settle([id])) }

    /// Returns the message to the queue, which redelivers it with exponential backoff.
    ///
    /// The delay is 1 second after the first delivery, and doubles with each delivery up to 5 minutes. A message that
    /// has reached the delivery limit becomes a dead letter instead. A queue that runs a state machine version below 3
    /// redelivers immediately.
    ///
    /// - Returns: `false` if the worker no longer holds the message.
    /// - Throws: The errors of `ClusterClient.process(_:timeout:)`.
    @discardableResult
    public func giveBack() async throws -> Bool { finish(with: try await consumer.giveBack([id])) }

    /// Returns the message to the queue, which redelivers it after the given delay.
    ///
    /// A message that has reached the delivery limit becomes a dead letter instead.
    ///
    /// - Parameter delay: The minimum time until the redelivery. Zero or a negative delay redelivers immediately.
    /// - Returns: `false` if the worker no longer holds the message.
    /// - Throws: `FlotillaError` with `unsupported` if the delay is positive and the queue runs a state machine version
    ///   below 3. Nothing is given back in that case. Otherwise, the errors of `ClusterClient.process(_:timeout:)`.
    @discardableResult
    public func giveBack(after delay: Duration) async throws -> Bool {
        finish(with: try await consumer.giveBack([id], after: delay))
    }

    /// Makes the message a dead letter, which the queue keeps but no longer delivers.
    ///
    /// - Returns: `false` if the queue has reassigned the message, or if the message is already deleted or a dead
    ///   letter.
    /// - Throws: The errors of `ClusterClient.process(_:timeout:)`.
    @discardableResult
    public func reject() async throws -> Bool { finish(with: try await consumer.reject([id])) }
}

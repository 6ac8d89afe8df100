import FlotillaClient
import FlotillaMachines
import FlotillaWire
import NIOCore
import ServiceLifecycle

/// The messages of a queue, for whoever works on them.
public struct QueueJobs: AsyncSequence, Sendable {
    let queue: ClusterClient<Queue>
    let prefetch: Int

    /// Hands out the messages. When it is gone, what was not settled goes to others.
    public struct Iterator: AsyncIteratorProtocol {
        /// A loop over messages, as long as its iterator is there. Jobs that outlive the loop don't hold it.
        private final class Loop: Sendable {
            let consumer: QueueConsumer
            init(_ consumer: QueueConsumer) { self.consumer = consumer }
            deinit { consumer.leave() }
        }

        fileprivate let queue: ClusterClient<Queue>
        fileprivate let prefetch: Int
        private var loop: Loop?

        fileprivate init(_ jobs: QueueJobs) {
            queue = jobs.queue
            prefetch = jobs.prefetch
        }

        /// The next message; `nil` when the client was shut down, the task is cancelled, or its service shuts down
        /// gracefully.
        ///
        /// - Throws: `FlotillaError` when the queue can't be reached at first, or is gone.
        public mutating func next() async throws -> QueueJob? {
            guard !Task.isShuttingDownGracefully else { return nil }
            do {
                guard let loop = try await begun() else { return nil }
                return try await cancelWhenGracefulShutdown {
                    var deliveries = loop.consumer.makeAsyncIterator()
                    return try await deliveries.next().map { QueueJob($0, of: loop.consumer) }
                }
            } catch is CancellationError { return nil }
        }

        /// `nil` at a graceful shutdown.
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

    public func makeAsyncIterator() -> Iterator { Iterator(self) }
}

/// A message of a queue that this client has, until it is settled, given back or rejected.
public struct QueueJob: ByteContent, Sendable {
    /// The message's number.
    public let id: UInt64
    /// How often it has been delivered, this time included: more than once where somebody has not finished it.
    public let deliveries: Int
    /// The message.
    public let content: ByteBuffer
    private let consumer: QueueConsumer

    init(_ delivery: Queue.Delivery, of consumer: QueueConsumer) {
        id = delivery.id
        deliveries = Int(delivery.count)
        content = delivery.body
        self.consumer = consumer
    }

    /// Removes the message for good: it is done.
    ///
    /// - Returns: whether it was still this client's; `false` where it has gone to others, who may do it again.
    /// - Throws: as `process(_:timeout:)`.
    @discardableResult
    public func settle() async throws -> Bool { try await consumer.settle([id]) > 0 }

    /// Gives the message back, for others or for a later try. After so many deliveries as the queue allows it becomes a dead
    /// letter.
    ///
    /// - Returns: whether it was still this client's.
    /// - Throws: as `process(_:timeout:)`.
    @discardableResult
    public func giveBack() async throws -> Bool { try await consumer.giveBack([id]) > 0 }

    /// Makes the message a dead letter, which is kept for people to look at.
    ///
    /// - Returns: whether it was still this client's.
    /// - Throws: as `process(_:timeout:)`.
    @discardableResult
    public func reject() async throws -> Bool { try await consumer.reject([id]) > 0 }
}

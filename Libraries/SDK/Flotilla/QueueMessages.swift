import FlotillaClient
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import Foundation
import NIOCore

extension ClusterClient where Machine == Queue {
    /// Lists all dead letters of the queue, in ascending order of their IDs.
    ///
    /// - Parameter timeout: The time limit for each page, or `nil` for the client's default.
    public func deadLetters(timeout: Duration? = nil) -> QueueMessages {
        QueueMessages(queue: observed(as: "deadLetters"), timeout: timeout) { .dead(after: $0, limit: .max) }
    }

    /// Lists the messages that wait for a worker, in ascending order of their IDs. Listing is not a delivery.
    public func readyMessages(timeout: Duration? = nil) -> QueueMessages {
        QueueMessages(queue: observed(as: "readyMessages"), timeout: timeout) { .ready(after: $0, limit: .max) }
    }

    /// Lists the messages whose delay or backoff has not elapsed, in ascending order of their IDs.
    public func delayedMessages(timeout: Duration? = nil) -> QueueMessages {
        QueueMessages(queue: observed(as: "delayedMessages"), timeout: timeout) { .delayed(after: $0, limit: .max) }
    }

    /// Lists the messages that workers hold or have taken, in ascending order of their IDs.
    public func heldMessages(timeout: Duration? = nil) -> QueueMessages {
        QueueMessages(queue: observed(as: "heldMessages"), timeout: timeout) { .held(after: $0, limit: .max) }
    }

    /// Permanently deletes the messages in the given states, and forgets their deduplication keys.
    ///
    /// The call sends one command for every 10,000 messages, and keeps the messages that are enqueued after its first
    /// command. If a command fails, the earlier commands remain applied. A worker that already has a deleted message
    /// may still process it.
    ///
    /// - Parameters:
    ///   - states: The states of the messages to delete. By default, only dead letters are kept.
    ///   - timeout: The time limit for each command, or `nil` for the client's default.
    /// - Returns: The number of deleted messages.
    /// - Throws: `FlotillaError` with `unsupported` if the queue runs a state machine version below 4. Otherwise, the
    ///   errors of `process(_:timeout:)`.
    @discardableResult
    public func purge(_ states: Queue.States = [.ready, .delayed, .held], timeout: Duration? = nil) async throws -> Int
    {
        let queue = observed(as: "purge")
        var (deleted, next) = (0, Optional(UInt64.max))
        while let last = next {
            let reply = try await queue.process(.purge(states, through: last), timeout: timeout).reply
            guard case .purged(let count, let continuation) = reply else { throw unexpectedResult }
            (deleted, next) = (deleted + count, continuation)
        }
        return deleted
    }

    /// Returns dead letters to the queue for immediate delivery, and resets their delivery limit and their backoff.
    ///
    /// The call sends one command for every 4,096 IDs. If a command fails, the earlier commands remain applied, and the
    /// error describes only the failed command. You can repeat the call with the same IDs.
    ///
    /// - Parameters:
    ///   - ids: The IDs of the dead letters.
    ///   - timeout: The time limit for each command, or `nil` for the client's default.
    /// - Returns: The number of requeued messages. An ID that does not belong to a dead letter is not counted.
    /// - Throws: The errors of `process(_:timeout:)`.
    @discardableResult
    public func requeueDeadLetters(_ ids: [UInt64], timeout: Duration? = nil) async throws -> Int {
        let queue = observed(as: "requeueDeadLetters")
        let batchSize = Int(Queue.Settings.prefetchMax)
        var requeued = 0
        for start in stride(from: 0, to: ids.count, by: batchSize) {
            let command = Queue.Command.revive(Array(ids[start...].prefix(batchSize)))
            guard case .done(let count) = try await queue.process(command, timeout: timeout).reply else {
                throw unexpectedResult
            }
            requeued += count
        }
        return requeued
    }
}

/// A message that was listed or taken.
public struct QueueMessage: ByteContent, Equatable, Sendable {
    package let delivery: Queue.Delivery

    init(_ delivery: Queue.Delivery) { self.delivery = delivery }

    /// The message's ID.
    public var id: UInt64 { delivery.id }
    /// The total number of deliveries of the message.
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
    /// When a delayed or taken message becomes ready.
    public var dueAt: Date? { delivery.dueAt?.date }
    /// The session of the consumer that holds the message.
    public var holder: SessionID? { delivery.holder }
    /// Identifies this delivery of a taken message.
    public var receipt: Queue.Receipt { Queue.Receipt(id: id, count: delivery.count) }
}

/// A message that a queue no longer delivers, because the message was rejected or reached the delivery limit.
public typealias QueueDeadLetter = QueueMessage

/// The messages of a queue that are in one state.
///
/// The sequence reads one page at a time. It contains every message that is in that state throughout the iteration, and
/// it may miss a message that enters the state during the iteration.
public struct QueueMessages: AsyncSequence, Sendable {
    let queue: ClusterClient<Queue>
    let timeout: Duration?
    /// Returns the query for the page that follows a message ID.
    let query: @Sendable (UInt64) -> Queue.Query

    /// An iterator that reads messages one page at a time.
    public struct Iterator: AsyncIteratorProtocol {
        private let listing: QueueMessages
        private var page: ArraySlice<Queue.Delivery> = []
        /// The ID after which the next page starts, or `nil` at the end.
        private var cursor: UInt64? = 0

        fileprivate init(_ listing: QueueMessages) { self.listing = listing }

        /// Returns the next message, or `nil` once the queue has reported that there are no more.
        ///
        /// - Throws: `FlotillaError` if a page cannot be read, or `CancellationError` if the task is cancelled.
        public mutating func next() async throws -> QueueMessage? {
            if page.isEmpty, let cursor { try await readPage(after: cursor) }
            return page.popFirst().map(QueueMessage.init)
        }

        private mutating func readPage(after id: UInt64) async throws {
            let answer = try await listing.queue.query(listing.query(id), timeout: listing.timeout)
            guard case .messages(let messages) = answer else { throw listing.queue.unexpectedResult }
            page = messages[...]
            // Pages are also limited in bytes, so only an empty page marks the end.
            cursor = messages.last?.id
        }
    }

    /// Returns an iterator that starts at the message with the lowest ID.
    public func makeAsyncIterator() -> Iterator { Iterator(self) }
}

/// The dead letters of a queue, as returned by `deadLetters(timeout:)`.
public typealias QueueDeadLetters = QueueMessages

extension LeaderTime {
    var date: Date { Date(timeIntervalSince1970: Double(nanosecondsSince1970) / 1e9) }
}

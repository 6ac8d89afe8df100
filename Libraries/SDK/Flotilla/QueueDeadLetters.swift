import FlotillaClient
import FlotillaMachines
import FlotillaWire
import NIOCore

extension ClusterClient where Machine == Queue {
    /// Lists all dead letters of the queue, in ascending order of their IDs.
    ///
    /// The sequence reads one page at a time. It contains every message that is a dead letter throughout the iteration,
    /// and it may miss a message that becomes a dead letter during the iteration.
    ///
    /// - Parameter timeout: The time limit for each page, or `nil` for the client's default.
    public func deadLetters(timeout: Duration? = nil) -> QueueDeadLetters {
        QueueDeadLetters(queue: observed(as: "deadLetters"), timeout: timeout)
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
                throw FlotillaError(.internalError, "unexpected reply from the state machine")
            }
            requeued += count
        }
        return requeued
    }
}

/// A message that a queue no longer delivers, because the message was rejected or reached the delivery limit.
public struct QueueDeadLetter: ByteContent, Equatable, Sendable {
    /// The message's ID.
    public let id: UInt64
    /// The total number of deliveries of the message.
    public let deliveries: Int
    /// The message body.
    public let content: ByteBuffer
}

/// The dead letters of a queue, as returned by `deadLetters(timeout:)`.
public struct QueueDeadLetters: AsyncSequence, Sendable {
    let queue: ClusterClient<Queue>
    let timeout: Duration?

    /// An iterator that reads dead letters one page at a time.
    public struct Iterator: AsyncIteratorProtocol {
        private let listing: QueueDeadLetters
        private var page: ArraySlice<Queue.Delivery> = []
        /// The ID after which the next page starts, or `nil` at the end.
        private var cursor: UInt64? = 0

        fileprivate init(_ listing: QueueDeadLetters) { self.listing = listing }

        /// Returns the next dead letter, or `nil` once the queue has reported that there are no more.
        ///
        /// - Throws: `FlotillaError` if a page cannot be read, or `CancellationError` if the task is cancelled.
        public mutating func next() async throws -> QueueDeadLetter? {
            if page.isEmpty, let cursor { try await readPage(after: cursor) }
            return page.popFirst().map { QueueDeadLetter(id: $0.id, deliveries: Int($0.count), content: $0.body) }
        }

        private mutating func readPage(after id: UInt64) async throws {
            let answer = try await listing.queue.query(.dead(after: id, limit: .max), timeout: listing.timeout)
            guard case .messages(let messages) = answer else {
                throw FlotillaError(.internalError, "unexpected result of a listing from the state machine")
            }
            page = messages[...]
            // Pages are also limited in bytes, so only an empty page marks the end.
            cursor = messages.last?.id
        }
    }

    /// Returns an iterator that starts at the dead letter with the lowest ID.
    public func makeAsyncIterator() -> Iterator { Iterator(self) }
}

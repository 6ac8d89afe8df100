import DequeModule
import Synchronization

/// A bounded buffer of the session messages that one reader has not read yet.
///
/// If the reader is slow, messages from the state machine are dropped. The client's own notifications are never
/// dropped, because a reader that missed a session change would keep waiting for messages to the old session.
final class SessionInbox: Sendable {
    /// The result of adding a message to the inbox.
    enum Receipt {
        case kept
        case dropped
        /// The reader's stream has terminated, so the message will never be read.
        case noReader
    }

    /// The number of buffered messages above which further messages from the state machine are dropped.
    private static let messagesMax = 8_192
    /// The maximum number of the client's own notifications that can follow a full buffer: `interrupted` or
    /// `sessionChanged`, another `interrupted`, and `ended`.
    private static let reportsMax = 3

    private let waiting = Mutex(Deque<RawSessionMessage>())
    /// Wakes the reader. The stream buffers at least one element for each message in `waiting`.
    private let arrivals: AsyncStream<Void>.Continuation

    private init(_ arrivals: AsyncStream<Void>.Continuation) { self.arrivals = arrivals }

    /// Creates an inbox, and the stream that tells the reader when to call `popFirst`. Once the stream is released,
    /// `add` returns `noReader`.
    static func make() -> (inbox: SessionInbox, arrivals: AsyncStream<Void>) {
        let (stream, arrivals) = AsyncStream.makeStream(
            of: Void.self, bufferingPolicy: .bufferingOldest(messagesMax + reportsMax))
        return (SessionInbox(arrivals), stream)
    }

    func add(_ message: RawSessionMessage) -> Receipt {
        let isKept = waiting.withLock { $0.add(message, limit: Self.messagesMax) }
        if case .terminated = arrivals.yield() { return .noReader }
        return isKept ? .kept : .dropped
    }

    /// Removes and returns the next message. The inbox can be empty even after the stream has produced an element.
    func popFirst() -> RawSessionMessage? { waiting.withLock { $0.popFirst() } }

    /// Ends the stream after the waiting messages.
    func finish() { arrivals.finish() }
}

extension Deque<RawSessionMessage> {
    /// Appends a message. If the buffer is at `limit`, replaces a state machine's message with an `interrupted`
    /// notification.
    ///
    /// - Returns: Whether the message was kept.
    fileprivate mutating func add(_ message: RawSessionMessage, limit: Int) -> Bool {
        switch message {
        case .event:
            guard count >= limit else { break }
            _ = add(.interrupted, limit: limit)
            return false
        case .interrupted:
            if case .interrupted? = last { return true }
        case .sessionChanged:
            // Remove the trailing `interrupted` and `sessionChanged` notifications, because the new session supersedes
            // them.
            while let last, !last.isEvent { removeLast() }
        case .ended: break
        }
        append(message)
        return true
    }
}

extension RawSessionMessage {
    fileprivate var isEvent: Bool { if case .event = self { true } else { false } }
}

import DequeModule
import Synchronization

/// The messages to a session that one reader has not taken yet.
///
/// If the reader is slow, messages of the state machine are dropped. What the client itself reports is never dropped: a
/// reader that did not learn of a new session would wait for messages to the old one.
final class SessionInbox: Sendable {
    /// What has become of a message.
    enum Receipt {
        case kept
        case dropped
        /// Nobody can take messages any more.
        case noReader
    }

    /// How many messages may wait before further ones of the state machine are dropped.
    private static let messagesMax = 8_192
    /// How many reports of the client can follow these: a gap or a new session, another gap, and the end.
    private static let reportsMax = 3

    private let waiting = Mutex(Deque<RawSessionMessage>())
    /// Has at least as many elements as messages are waiting.
    private let arrivals: AsyncStream<Void>.Continuation

    private init(_ arrivals: AsyncStream<Void>.Continuation) { self.arrivals = arrivals }

    /// Makes an inbox, and the stream that tells its reader when to call `popFirst`. Without the stream there is no reader.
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
    /// Adds a message, or a gap in place of one that is dropped.
    ///
    /// - Returns: whether the message was kept.
    fileprivate mutating func add(_ message: RawSessionMessage, limit: Int) -> Bool {
        switch message {
        case .event:
            guard count >= limit else { break }
            _ = add(.interrupted, limit: limit)
            return false
        case .interrupted:
            if case .interrupted? = last { return true }
        case .sessionChanged:
            // Gaps and sessions right before the newest session mean nothing any more.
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

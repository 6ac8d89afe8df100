import FlotillaMachine
import FlotillaWire
import NIOCore

/// A notification that a cluster pushes to the client's session.
public enum SessionMessage<Machine: StateMachine>: Sendable {
    /// A message that the state machine sent with `Effects.send`.
    case message(Machine.Message, mark: MessageMark)
    /// The result of a command that the state machine itself appended to the Raft log on behalf of this session.
    case applied(correlation: UInt64, index: LogIndex, reply: Machine.Reply)
    /// Messages may have been lost at this point, because the connection or the leader changed, or too many messages
    /// were unread.
    case interrupted
    /// The session expired and the client opened a new session. Messages to the old session are lost.
    case sessionChanged(SessionID)
}

extension SessionMessage {
    /// Decodes a message. Returns `nil` for an internal event that the application does not see.
    fileprivate init?(_ raw: RawSessionMessage) throws(FlotillaError) {
        switch raw {
        case .interrupted: self = .interrupted
        case .ended(let error): throw error
        case .sessionChanged(let session): self = .sessionChanged(session)
        case .event(.message(let bytes, let mark)):
            self = .message(try decode(bytes, as: Machine.Message.self, what: "a message"), mark: mark)
        case .event(.applied(let correlation, let index, let reply)):
            let reply = try decode(reply, as: Machine.Reply.self, what: "the reply to a command of the state machine")
            self = .applied(correlation: correlation, index: index, reply: reply)
        case .event(.deposed): return nil
        }
    }
}

/// The messages of a cluster to the client's session, in order of arrival.
///
/// A leader change can lose or duplicate messages. Messages are also lost when the connection fails, or when 8,192
/// unread messages have accumulated. `interrupted` and `sessionChanged` are never lost, but consecutive notifications
/// can be merged.
///
/// At a graceful shutdown, the sequence finishes after the messages that have already arrived. The sequence also
/// finishes when its task is cancelled, and when the client is shut down.
public struct SessionMessages<Machine: StateMachine>: AsyncSequence, Sendable {
    let inbox: SessionInbox
    let arrivals: AsyncStream<Void>
    fileprivate var endsAtGracefulShutdown = true

    /// The same sequence, except that it continues during a graceful shutdown.
    ///
    /// Use this sequence if work in progress waits for a message. Your code must then leave the loop itself.
    public var ignoringGracefulShutdown: Self { Self(inbox: inbox, arrivals: arrivals, endsAtGracefulShutdown: false) }

    /// An iterator over the messages of a session.
    public struct Iterator: AsyncIteratorProtocol {
        let inbox: SessionInbox
        var arrivals: AsyncStream<Void>.Iterator
        let endsAtGracefulShutdown: Bool

        /// Waits for the next message, and returns `nil` when the sequence has finished.
        ///
        /// - Throws: `FlotillaError` with `malformed` if a message cannot be decoded; later messages can still be read.
        ///   The code is `unknownCluster` if the cluster was deleted, or `forbidden` if the client lost its write
        ///   permission; the sequence then finishes.
        public mutating func next() async throws(FlotillaError) -> SessionMessage<Machine>? {
            while await nextArrival() != nil {
                if let raw = inbox.popFirst(), let message = try SessionMessage<Machine>(raw) { return message }
            }
            return nil
        }

        private mutating func nextArrival() async -> Void? {
            guard endsAtGracefulShutdown else { return await arrivals.next() }
            return await untilGracefulShutdown(interrupt: inbox.finish) { await arrivals.next() }
        }
    }

    /// Creates an iterator. Only one task may read the sequence.
    public func makeAsyncIterator() -> Iterator {
        Iterator(inbox: inbox, arrivals: arrivals.makeAsyncIterator(), endsAtGracefulShutdown: endsAtGracefulShutdown)
    }
}

/// A message to a session, not decoded yet.
enum RawSessionMessage: Sendable {
    case event(SessionEvents.Event)
    case interrupted
    case sessionChanged(SessionID)
    case ended(FlotillaError)
}

extension ClusterClient {
    /// Opens the client's session with the cluster, and subscribes to the messages that the cluster sends to the
    /// session from then on. Each call returns a separate sequence that receives all messages.
    ///
    /// - Parameter timeout: The time limit for opening the session, or `nil` to use `ClientConfiguration.timeout`.
    /// - Returns: The session's ID, which the state machine sees with each of the client's commands, and the messages.
    /// - Throws: The errors of `openSession`, or `FlotillaError` with `invalidArgument` if
    ///   `ClientConfiguration.exactlyOnce` is `false`.
    public func messages(
        timeout: Duration? = nil
    ) async throws(FlotillaError) -> (session: SessionID, messages: SessionMessages<Machine>) {
        try await openSession(timeout: timeout)
        let name = name
        let (session, inbox, arrivals): (SessionID, SessionInbox, AsyncStream<Void>) = try await client.onLoop {
            core, complete in complete(core.listen(to: name))
        }
        return (session, SessionMessages(inbox: inbox, arrivals: arrivals))
    }
}

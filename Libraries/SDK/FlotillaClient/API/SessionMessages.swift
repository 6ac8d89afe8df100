import FlotillaMachine
import FlotillaWire
import NIOCore

/// What a cluster sends to the client's session unasked.
public enum SessionMessage<Machine: StateMachine>: Sendable {
    /// A message of the state machine (`Effects.send`).
    case message(Machine.Message, mark: MessageMark)
    /// A command that the state machine had appended for this session was applied.
    case applied(correlation: UInt64, index: LogIndex, reply: Machine.Reply)
    /// Messages may be missing here: the connection or the leader has changed, or too many messages were waiting to be
    /// taken.
    case interrupted
    /// The client has opened a new session, since the old one ended. Messages to the old one are lost.
    case sessionChanged(SessionID)
}

extension SessionMessage {
    /// Decodes a message; `nil` for an event that only concerns the client itself.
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

/// The messages of a cluster to the client's session, in the order of their arrival.
///
/// A leader sends each message at most once. A message can be lost, or come again from the next leader, when the leader
/// changes. It is lost when the connection is, and when 8,192 messages are waiting to be taken
/// (`ClientCounters.droppedMessages`). `interrupted` and `sessionChanged` are never lost, but one may stand for several.
public struct SessionMessages<Machine: StateMachine>: AsyncSequence, Sendable {
    let inbox: SessionInbox
    let arrivals: AsyncStream<Void>

    public struct Iterator: AsyncIteratorProtocol {
        let inbox: SessionInbox
        var arrivals: AsyncStream<Void>.Iterator

        /// Waits for the next message. Returns `nil` if the client was shut down or the task is cancelled.
        ///
        /// - Throws: `FlotillaError` with `malformed` for a message that can't be decoded; later ones can still be
        ///   taken. With `unknownCluster`, once, if the cluster is gone, or with `forbidden` if the client may not write to it
        ///   any more; after that it returns `nil`.
        public mutating func next() async throws(FlotillaError) -> SessionMessage<Machine>? {
            while await arrivals.next() != nil {
                if let raw = inbox.take(), let message = try SessionMessage<Machine>(raw) { return message }
            }
            return nil
        }
    }

    public func makeAsyncIterator() -> Iterator { Iterator(inbox: inbox, arrivals: arrivals.makeAsyncIterator()) }
}

/// A message to a session, not decoded yet.
enum RawSessionMessage: Sendable {
    case event(SessionEvents.Event)
    case interrupted
    case sessionChanged(SessionID)
    case ended(FlotillaError)
}

extension ClusterClient {
    /// Opens the client's session with the cluster, and returns it with the messages that the cluster sends to it from
    /// then on. Each call returns a sequence of its own, which gets all messages.
    ///
    /// - Parameter timeout: the limit for opening the session; `nil` for `ClientConfiguration.timeout`.
    /// - Returns: the session, by which the state machine knows the client's commands, and the messages.
    /// - Throws: as `openSession`; also `FlotillaError` with `invalidArgument` if `ClientConfiguration.exactlyOnce` is
    ///   unset.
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

/// Statistics about a client's activity since the client was created.
///
/// Call `FlotillaClient.counters()` to read the current values.
public struct ClientCounters: Sendable, Equatable {
    /// The number of commands and queries written to a connection, including retries.
    public var sent: UInt64 = 0
    /// The number of frames of commands or queries written to a connection. A frame can contain many operations.
    public var framesSent: UInt64 = 0
    /// The number of commands and queries for which a result arrived.
    public var answered: UInt64 = 0
    /// The number of times that the client retried a command or a query.
    public var retries: UInt64 = 0
    /// The number of commands that finished with an unknown outcome.
    public var unknowns: UInt64 = 0
    /// The number of commands that were submitted to a pipeline without a correlation number, and that failed or have
    /// an unknown outcome.
    public var unnotifiedFailures: UInt64 = 0
    /// The number of commands and queries that a node rejected as `busy`. The client retries them after a delay.
    public var busyRejections: UInt64 = 0
    /// The number of late or duplicate responses, which matched no pending request.
    public var strayAnswers: UInt64 = 0
    /// The number of frames that the client skipped because their type was unknown or not intended for clients.
    public var unknownFrames: UInt64 = 0
    /// The number of sessions that the client opened.
    public var sessionsOpened: UInt64 = 0
    /// The number of messages from state machines that the client dropped because too many messages were unread.
    public var droppedMessages: UInt64 = 0
    /// The number of connections that completed the handshake with a node.
    public var connectionsOpened: UInt64 = 0
    /// The number of established connections that were lost, or that were closed because of invalid data.
    public var connectionsLost: UInt64 = 0
}

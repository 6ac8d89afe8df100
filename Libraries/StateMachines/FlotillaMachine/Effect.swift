import FlotillaWire
import NIOCore

/// A side effect that a state machine requests through a method of ``Effects``.
///
/// Only the leader executes an effect, unless the case says that every member does.
public enum Effect: Sendable, Equatable {
    /// A message to a client session.
    public struct Message: Sendable, Equatable {
        /// The session that receives the message.
        public var session: SessionID
        /// The encoded message.
        public var bytes: ByteBuffer
        /// The flags that the client receives with the message.
        public var mark: MessageMark
        /// Whether the voter on the client's own node sends the message instead of the leader, if that node has a
        /// voter.
        public var isLocal: Bool
    }

    /// The recipient of the reply to a command that the state machine itself appends to the log.
    public enum AppendReply: Sendable, Equatable {
        /// The reply is discarded.
        case none
        /// The reply is sent to a client session, as an event with the given correlation ID.
        case notify(SessionID, correlation: UInt64)
    }

    /// A client session or a node that a state machine can monitor.
    public enum Watched: Sendable, Hashable {
        case session(SessionID)
        case node(NodeName)
    }

    /// When a timer fires.
    public enum TimerSetting: Sendable, Equatable {
        /// The timer fires after the given duration.
        case after(Duration)
        /// The timer fires when the log's time (`ApplyContext.time`) reaches the given time.
        case at(LeaderTime)
        /// The timer is cancelled.
        case never
    }

    /// A request to read commands from the log.
    public struct LogReading: Sendable, Equatable {
        /// The indexes of the commands.
        public var indexes: [LogIndex]
        /// The node whose member reads the commands, or `nil` for the leader.
        public var node: NodeName?
        /// Called with the commands that were read, and can request further effects. A command that is no longer in the
        /// log is `nil`.
        public var then: @Sendable (ReadEntries, inout Effects) -> Void

        /// Compares only `indexes` and `node`, because closures cannot be compared.
        public static func == (left: Self, right: Self) -> Bool {
            left.indexes == right.indexes && left.node == right.node
        }
    }

    /// Appends a command that the state machine has created to the Raft log.
    case append(ByteBuffer, AppendReply)
    /// Sends a message to a client session.
    case send(Message)
    /// Calls the handler that the application has registered on the node under the given name.
    case call(String, argument: ByteBuffer)
    /// Starts monitoring a session or a node for the state machine.
    case monitor(Watched)
    /// Stops monitoring a session or a node for the state machine.
    case demonitor(Watched)
    /// Starts monitoring a session or a node for the member's `Aux` value. Every member executes this effect.
    case monitorForAux(Watched)
    /// Stops monitoring a session or a node for the member's `Aux` value. Every member executes this effect.
    case demonitorForAux(Watched)
    /// Sets or cancels the timer with the given name.
    case timer(String, TimerSetting)
    /// Reads commands from the Raft log.
    case readLog(LogReading)
    /// Declares that the state no longer needs the log up to and including this index, except for the entries that its
    /// snapshot lists as live. Every member may then take a snapshot at or after the index, and compact its log.
    case releaseCursor(LogIndex)
    /// Suggests a checkpoint at this index on every member. A checkpoint is a snapshot that does not compact the log
    /// yet. Once `releaseCursor` reaches the index, the member can turn the checkpoint into a snapshot without writing
    /// it again.
    case checkpoint(LogIndex)
    /// Passes a command to the member's `Aux` value. Every member executes this effect.
    case aux(ByteBuffer)
    /// Sends the reply that `Effects.withholdReply()` deferred for the command at this index.
    case reply(LogIndex, ByteBuffer)
    /// Appends a command to the Raft log. Unlike `append`, this effect also works if the `Aux` value of a member other
    /// than the leader requests it.
    case tryAppend(ByteBuffer, AppendReply)
}

/// A state machine's call to a handler that the application has registered on the node.
public struct HandlerCall: Sendable, Equatable {
    /// The name under which the handler is registered.
    public var handler: String
    /// The member whose state machine calls the handler.
    public var server: ServerID
    /// The encoded argument of the call.
    public var argument: ByteBuffer

    /// Creates a handler call, for example to test a handler.
    public init(handler: String, server: ServerID, argument: ByteBuffer) {
        self.handler = handler
        self.server = server
        self.argument = argument
    }
}

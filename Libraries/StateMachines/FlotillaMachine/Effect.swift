import FlotillaWire
import NIOCore

/// A side effect that a state machine requests through a method of ``Effects``.
///
/// Only the leader executes an effect, unless the case says that every member does.
public enum Effect: Sendable, Equatable {
    /// A message to a client session.
    public struct Message: Sendable, Equatable {
        /// The receiver.
        public var session: SessionID
        /// The message in the machine's encoding.
        public var bytes: ByteBuffer
        /// How the client sees it marked.
        public var mark: MessageMark
        /// Whether the voter on the client's own node sends it, if there is one.
        public var isLocal: Bool
    }

    /// The recipient of the reply to a command that the machine appends.
    public enum AppendReply: Sendable, Equatable {
        /// The reply is discarded.
        case none
        /// A client session, as an event with this correlation.
        case notify(SessionID, correlation: UInt64)
    }

    /// What a machine can monitor.
    public enum Watched: Sendable, Hashable {
        case session(SessionID)
        case node(NodeName)
    }

    /// When a timer fires.
    public enum TimerSetting: Sendable, Equatable {
        /// After this time.
        case after(Duration)
        /// When the log's time reaches this one.
        case at(LeaderTime)
        /// Never: the timer is cancelled.
        case never
    }

    /// A request to read commands from the log.
    public struct LogReading: Sendable, Equatable {
        /// The indexes of the commands.
        public var indexes: [LogIndex]
        /// The node whose member reads; `nil` for the leader's.
        public var node: NodeName?
        /// Gets the commands, and may emit more effects. A command that is no longer in the log is `nil`.
        public var then: @Sendable (ReadEntries, inout Effects) -> Void

        /// Compares indexes and node. Closures can't be compared.
        public static func == (left: Self, right: Self) -> Bool {
            left.indexes == right.indexes && left.node == right.node
        }
    }

    /// Append a command of the machine's own.
    case append(ByteBuffer, AppendReply)
    /// Send a message to a client session.
    case send(Message)
    /// Call the handler with this name.
    case call(String, argument: ByteBuffer)
    /// Monitor a session or a node for the machine.
    case monitor(Watched)
    /// Stop monitoring it.
    case demonitor(Watched)
    /// Every member: monitor a session or a node for the `Aux` value.
    case monitorForAux(Watched)
    /// Every member: stop monitoring it.
    case demonitorForAux(Watched)
    /// Set or cancel a timer.
    case timer(String, TimerSetting)
    /// Read commands from the log.
    case readLog(LogReading)
    /// Every member: the log is no longer needed through this index, except for live indexes. The member may take a
    /// snapshot at least that recent, and compact its log.
    case releaseCursor(LogIndex)
    /// Every member: this index is good for a checkpoint. A member may write one, and make it a snapshot at no further
    /// cost once the cursor is released that far.
    case checkpoint(LogIndex)
    /// Every member: pass a command to the `Aux` value.
    case aux(ByteBuffer)
    /// Send the reply that was withheld for the command at this index.
    case reply(LogIndex, ByteBuffer)
    /// Append a command, also if an `Aux` value on a member that does not lead has asked for it.
    case tryAppend(ByteBuffer, AppendReply)
}

/// A call of a handler by a state machine.
public struct HandlerCall: Sendable, Equatable {
    /// The name under which the handler is registered.
    public var handler: String
    /// The server whose machine calls it.
    public var server: ServerID
    /// The argument in the machine's encoding.
    public var argument: ByteBuffer

    /// Creates a handler call, for example to test a handler.
    public init(handler: String, server: ServerID, argument: ByteBuffer) {
        self.handler = handler
        self.server = server
        self.argument = argument
    }
}

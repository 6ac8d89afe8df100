import FlotillaWire
import NIOCore

/// An event for a member's `Aux` value, which is local, unreplicated state that the member keeps beside the state
/// machine.
public enum AuxEvent<Command: Sendable>: Sendable {
    /// A client has sent a command and waits for the reply.
    case call(Command)
    /// A client or the state machine has sent a command, and expects no reply.
    case cast(Command)
    /// The member has applied new log entries.
    case applied
    /// A periodic event, delivered once a second.
    case tick
    /// A session that is monitored with `Effects.monitorForAux(_:)` has been closed, has expired or does not exist.
    case down(SessionID, MachineEvent.DownReason)
    /// A monitored node is up, from this member's point of view.
    case nodeUp(NodeName)
    /// A monitored node is down, from this member's point of view.
    case nodeDown(NodeName)
}

/// The state of a member when its `Aux` value handles an event.
public struct AuxContext: Sendable {
    /// The member's role.
    public var role: MachineRole
    /// The last applied index.
    public var index: LogIndex
    /// The term of the last applied entry.
    public var term: Term
    /// The current leader, or `nil` if the member knows no leader.
    public var leader: ServerID?
    /// The state machine version that the cluster runs.
    public var machineVersion: MachineVersion
    /// The last index in the member's Raft log. `Effects.reply(fromLog:_:)` can read commands up to this index.
    public var lastIndex: LogIndex

    /// Creates a context. The default for `lastIndex` is `index`.
    public init(
        role: MachineRole, index: LogIndex, term: Term, leader: ServerID?, machineVersion: MachineVersion,
        lastIndex: LogIndex? = nil
    ) {
        self.lastIndex = lastIndex ?? index
        self.role = role
        self.index = index
        self.term = term
        self.leader = leader
        self.machineVersion = machineVersion
    }
}

/// An `AuxEvent` whose command is still encoded.
@_documentation(visibility: internal)
public enum RawAuxEvent: Sendable {
    case call(ByteBuffer)
    case cast(ByteBuffer)
    case applied
    case tick
    case down(SessionID, MachineEvent.DownReason)
    case nodeUp(NodeName)
    case nodeDown(NodeName)
}

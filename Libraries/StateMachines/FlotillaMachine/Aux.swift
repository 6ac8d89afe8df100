import FlotillaWire
import NIOCore

/// An event for a member's `Aux` value.
public enum AuxEvent<Command: Sendable>: Sendable {
    /// A client has sent a command and waits for the reply.
    case call(Command)
    /// A client or the machine has sent a command, and expects no reply.
    case cast(Command)
    /// Entries were applied.
    case applied
    /// A second has passed.
    case tick
    /// A session has ended that `Effects.monitorForAux(_:)` monitors.
    case down(SessionID, MachineEvent.DownReason)
    /// A monitored node is up, as this member sees it.
    case nodeUp(NodeName)
    /// A monitored node is down, as this member sees it.
    case nodeDown(NodeName)
}

/// The state of a member when its `Aux` value handles an event.
public struct AuxContext: Sendable {
    /// The member's role.
    public var role: MachineRole
    /// The last applied index.
    public var index: LogIndex
    /// The term of the entry at that index.
    public var term: Term
    /// The leader, as far as the member knows.
    public var leader: ServerID?
    /// The machine version that the cluster runs.
    public var machineVersion: MachineVersion
    /// The last index in the member's log. `Effects.reply(fromLog:_:)` reads commands from there.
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

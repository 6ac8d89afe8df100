import FlotillaWire

/// Information about the log entry that a state machine is applying.
public struct ApplyContext: Sendable {
    /// The index of the entry in the log.
    public var index: LogIndex
    /// The term of the leader that appended the entry.
    public var term: Term
    /// The time that the leader assigned to the entry. Use this time instead of a system clock.
    public var time: LeaderTime
    /// The state machine version that the cluster runs at this entry.
    public var machineVersion: MachineVersion
    /// The client session that sent the command, or `nil` for an event or a command without a session.
    public var session: SessionID?

    /// Creates a context, for example to call `apply` in a test.
    @inlinable
    public init(
        index: LogIndex, term: Term, time: LeaderTime, machineVersion: MachineVersion, session: SessionID? = nil
    ) {
        self.index = index
        self.term = term
        self.time = time
        self.machineVersion = machineVersion
        self.session = session
    }
}

/// The log position and version of the state that a query reads.
public struct QueryContext: Sendable {
    /// The last applied index.
    public var index: LogIndex
    /// The term of the last applied entry.
    public var term: Term
    /// The state machine version that the cluster runs at the last applied entry.
    public var machineVersion: MachineVersion

    /// Creates a context, for example to call `answer` in a test.
    @inlinable
    public init(index: LogIndex, term: Term, machineVersion: MachineVersion) {
        self.index = index
        self.term = term
        self.machineVersion = machineVersion
    }
}

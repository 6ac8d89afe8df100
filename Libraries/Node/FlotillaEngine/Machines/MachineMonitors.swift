import DequeModule
import FlotillaConsensus
import FlotillaMachine
import FlotillaWire
import NIOCore

/// The unreplicated state that the engine keeps for a state machine: timers, monitors and undelivered notifications.
/// When a leader steps down, its timers and monitors are discarded, except for the monitors of the auxiliary state.
struct MachineMonitors {
    /// Whether the member is leader.
    private(set) var leads = false
    var timers = MachineTimers()
    /// The sessions that the state machine monitors.
    var sessions: Set<SessionID> = []
    /// The nodes that the state machine monitors. Each value says whether the node was last reported as up.
    var nodes: [NodeName: Bool] = [:]
    /// The monitors of the member's auxiliary state.
    var aux = AuxMonitors()
    /// The session table's count of ended sessions when the monitored sessions were last checked, or `nil` to force a
    /// check.
    var endsSeen: UInt64?
    /// The commands that the state machine has requested, and that wait until the leader can append them.
    var unappendedCommands: [(command: ByteBuffer, reply: Effect.AppendReply)] = []
    /// The timer and monitor events for the state machine that wait until the leader can append them.
    var unappendedEvents: [MachineEvent] = []
    /// The member's role changes that have not been delivered to the state machine yet.
    var roles: [MachineRole] = []
    /// For commands that the state machine has appended, the sessions that receive the replies, in log order.
    var notifications = Deque<(index: LogIndex, session: SessionID, correlation: UInt64)>()

    /// The queue of effects that wait to be executed. `isIssuing` is set while the queue is being processed, because
    /// executing an effect can produce more effects.
    var issued = Deque<(effects: Effects, asMember: Bool)>()
    var isIssuing = false
    /// The log reads that the state machine has requested for this member only. Each read waits until the entry that
    /// requested it is durable on this node, so that the read is not repeated after a restart.
    var memberReadings = Deque<(index: LogIndex, reading: Effect.LogReading)>()
    /// The state machine's log reads that are running, or that wait for an earlier read.
    var readOrder = ReadOrder<(reading: Effect.LogReading, entries: ReadEntries)>()
    /// Whether the member is known to have applied the entry that added it to the cluster. If an earlier entry requests
    /// a log read on this node, the read was meant for a previous member on the node.
    var isMember = false

    /// Whether any command or event waits to be appended to the Raft log by the leader.
    var wantsLog: Bool { !unappendedEvents.isEmpty || !unappendedCommands.isEmpty }

    /// Whether the engine has any current or future work for the state machine other than applying commands.
    var hasWork: Bool {
        wantsLog || !isMember || timers.next != nil || !roles.isEmpty || !notifications.isEmpty
            || !memberReadings.isEmpty || !sessions.isEmpty || !aux.sessions.isEmpty || !aux.undelivered.isEmpty
    }

    /// Discards the state that only a leader keeps. Called when the member becomes leader or steps down.
    mutating func reset(leads: Bool) {
        self.leads = leads
        // Drop an undelivered `leader` notification from an earlier term, so that the state machine is not notified
        // twice.
        roles.removeAll { $0 == .leader }
        endsSeen = nil
        unappendedCommands.removeAll()
        timers = MachineTimers()
        sessions.removeAll()
        nodes.removeAll()
        unappendedEvents.removeAll()
        notifications.removeAll()
    }
}

/// The sessions and nodes that a member's auxiliary state monitors, and the monitor events that have not been delivered
/// yet.
struct AuxMonitors {
    var sessions: Set<SessionID> = []
    /// The monitored nodes. Each value says whether the node was last reported to the auxiliary state as up.
    var nodes: [NodeName: Bool] = [:]
    /// The monitor events to deliver at the end of the turn, when no other call to the state machine is running.
    var undelivered: [RawAuxEvent] = []
    /// Whether events are being delivered. Events that are queued during a delivery wait for the next turn, because an
    /// auxiliary state that sets a new monitor for each event would otherwise keep the turn from ending.
    var isDelivering = false
}

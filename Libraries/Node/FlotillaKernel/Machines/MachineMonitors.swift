import DequeModule
import FlotillaConsensus
import FlotillaMachine
import FlotillaWire
import NIOCore

/// What the kernel does for a machine besides applying commands: its timers, what it monitors, and what it is still to
/// be told. None of it is replicated. When a leader is deposed, only its aux state's monitors remain.
struct MachineMonitors {
    /// Whether the server leads.
    private(set) var leads = false
    var timers = MachineTimers()
    /// The sessions that the machine monitors.
    var sessions: Set<SessionID> = []
    /// The nodes that it monitors, and whether it was last told that each is up.
    var nodes: [NodeName: Bool] = [:]
    /// What the member's aux state monitors.
    var aux = AuxMonitors()
    /// How many sessions had ended when the monitored ones were last checked; `nil` if they must be checked.
    var endsSeen: UInt64?
    /// The machine's commands that wait until its leader can append.
    var unappendedCommands: [(command: ByteBuffer, reply: Effect.AppendReply)] = []
    /// Events for the machine that wait until its leader can append.
    var unappendedEvents: [MachineEvent] = []
    /// Roles of the server that the machine is still to be told of.
    var roles: [MachineRole] = []
    /// Sessions that get the replies to commands that the machine has appended, in the order of the log.
    var notifications = Deque<(index: LogIndex, session: SessionID, correlation: UInt64)>()

    /// Effects that wait to be carried out, and whether some are being carried out: those may issue more.
    var issued = Deque<(effects: Effects, asMember: Bool)>()
    var isIssuing = false
    /// Log reads for this member only. Each waits until the entry that asks for it is durable here, so that it is not
    /// repeated after a restart.
    var memberReadings = Deque<(index: LogIndex, reading: Effect.LogReading)>()
    /// Whether the server was a member when that was last checked. Log reads that earlier entries ask of its node are
    /// for the member before it.
    var isMember = false

    /// Whether something waits to be appended by the leader.
    var wantsLog: Bool { !unappendedEvents.isEmpty || !unappendedCommands.isEmpty }

    /// Whether the kernel has anything to do for the machine besides applying commands, now or later.
    var hasWork: Bool {
        wantsLog || !isMember || timers.next != nil || !roles.isEmpty || !notifications.isEmpty
            || !memberReadings.isEmpty || !sessions.isEmpty || !aux.sessions.isEmpty || !aux.undelivered.isEmpty
    }

    /// Discards what only a leader has, because the server begins to lead or stops leading.
    mutating func reset(leads: Bool) {
        self.leads = leads
        // A machine that is told late that its server leads must not be told twice.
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

/// What a member's aux state monitors, and what it is still to be told of that.
struct AuxMonitors {
    var sessions: Set<SessionID> = []
    /// The nodes, and whether the aux state was last told that each is up.
    var nodes: [NodeName: Bool] = [:]
    /// Delivered at the end of the turn, when nothing else is under way.
    var undelivered: [RawAuxEvent] = []
    /// Whether events are being delivered. New ones wait for the next turn then: an aux state that asks again at each
    /// event would keep this turn from ending.
    var isDelivering = false
}

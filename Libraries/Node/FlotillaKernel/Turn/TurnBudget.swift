import FlotillaConsensus
import FlotillaMemory

/// Shares the event loop's time fairly among *flows*. Each member is a flow, and so is the node itself.
///
/// Work is divided into *steps*. A step runs immediately if the current turn of the event loop has time left. Otherwise
/// the step's flow waits until the end of a turn, where the waiting flows are served in fair order. A step cannot be
/// interrupted, so a turn lasts at most 2 ms plus one step.
struct TurnBudget {
    /// The flow number of the node itself, which is charged for the time of requests that do not concern a particular
    /// member. Every other flow number identifies a member.
    static let nodeFlow = 0
    static let turnNanoseconds: UInt64 = 2_000_000
    /// The time after which a step that processes many small items yields.
    static let stepNanoseconds: UInt64 = 500_000
    private static let longestRestNanoseconds: UInt64 = 10_000_000

    private var queue = FairQueue(headStart: Int(stepNanoseconds))
    private var spent: UInt64 = 0
    /// The time in this turn that may be spent on steps that run immediately instead of from the queue, in nanoseconds.
    private var inlineLimit = turnNanoseconds
    private var hasServedQueue = false
    /// The flow (a member, or the node itself) whose next step of work may run even if the time of this event loop turn
    /// is used up.
    private var granted: Int?
    /// For each flow (a member, or the node itself), the number of times that `next` has selected the flow.
    private var turnCounts: [Int] = []
    /// The flows (members, or the node itself) whose remaining work is postponed to the next event loop turn.
    private var postponed: [Int] = []

    /// The flows (members, or the node itself) whose last step of work took longer than a whole event loop turn. These
    /// flows pause between steps while other flows are active, because another member's command needs several turns and
    /// would otherwise wait for a slow step in each turn.
    private var slow: Set<Int> = []
    private var resting: Set<Int> = []
    private(set) var restEnd: Instant?
    /// The flows that have recently run a step that was shorter than a turn.
    private var active = RecentActivity()

    // MARK: Steps

    /// Returns whether `flow` (a member, or the node itself) may run a step of work now. After running the step, the
    /// caller must call `charge`.
    @inline(__always)
    func allowsStep(of flow: Int) -> Bool {
        spent < inlineLimit && !queue.contains(flow) && !mustRest(flow) || granted == flow
    }

    @inline(__always)
    private func mustRest(_ flow: Int) -> Bool { restEnd != nil && slow.contains(flow) }

    /// Charges the duration of a finished step of work to the current event loop turn and to `flow` (a member, or the
    /// node itself).
    ///
    /// - Parameter now: The time before the step began.
    @inline(__always)
    mutating func charge(_ nanoseconds: UInt64, to flow: Int, now: Instant) {
        spent += nanoseconds
        granted = nil
        if !queue.isEmpty || hasServedQueue { queue.charge(Int(nanoseconds), to: flow) }
        guard nanoseconds < Self.turnNanoseconds else { return rest(flow, after: nanoseconds, now: now) }
        if !slow.isEmpty { slow.remove(flow) }
        active.record(flow, at: now.nanoseconds)
    }

    /// Charges the current turn for the time that the socket will need to send a response, estimated at one millisecond
    /// per megabyte.
    mutating func reserve(forSending bytes: Int) { spent += UInt64(bytes) }

    private mutating func rest(_ flow: Int, after nanoseconds: UInt64, now: Instant) {
        slow.insert(flow)
        guard active.hasUser(otherThan: flow, at: now.nanoseconds) else { return }
        restEnd = now + .nanoseconds(nanoseconds + min(nanoseconds, Self.longestRestNanoseconds))
    }

    // MARK: Waiting

    /// Queues `flow` (a member, or the node itself) to run its work at the end of an event loop turn. A flow that is
    /// pausing after a slow step is queued only after the pause has ended.
    mutating func wake(_ flow: Int) {
        if mustRest(flow) { resting.insert(flow) } else { queue.wake(flow) }
    }

    /// Postpones the remaining work of `flow` (a member, or the node itself) to the next event loop turn, even if the
    /// current turn has time left.
    mutating func postpone(_ flow: Int) { postponed.append(flow) }

    /// Returns the waiting flow (a member, or the node itself) that may run next, and the number of times that the flow
    /// has been selected. Returns `nil` if no flow is waiting or the time of this event loop turn is used up.
    mutating func next() -> (flow: Int, turns: Int)? {
        granted = nil
        while hasTime, !queue.isEmpty, let flow = queue.next() {
            guard !mustRest(flow) else {
                resting.insert(flow)
                continue
            }
            hasServedQueue = true
            while turnCounts.count <= flow { turnCounts.append(0) }
            turnCounts[flow] += 1
            return (flow, turnCounts[flow])
        }
        return nil
    }

    /// Allows the flow (a member, or the node itself) that `next` has returned to run one step of work.
    mutating func grant(_ flow: Int) { granted = flow }

    // MARK: Turns

    var hasTime: Bool { spent < Self.turnNanoseconds }

    /// Whether any flow (a member, or the node itself) is waiting for event loop time, not counting the flows that are
    /// pausing after a slow step.
    var hasWaitingFlows: Bool { !queue.isEmpty }

    mutating func endRestIfDue(at now: Instant) {
        guard let restEnd, restEnd <= now else { return }
        self.restEnd = nil
        for flow in resting { queue.wake(flow) }
        resting.removeAll()
    }

    /// Resets the time budget for the next event loop turn. Half of the next turn is reserved for the flows (members,
    /// or the node itself) that are waiting for time, or the whole turn if no waiting flow was served in the current
    /// turn.
    ///
    /// - Returns: The flows that were postponed to the next turn.
    mutating func beginNextTurn() -> [Int] {
        inlineLimit = queue.isEmpty ? Self.turnNanoseconds : hasServedQueue ? Self.turnNanoseconds / 2 : 0
        (spent, hasServedQueue) = (0, false)
        return exchange(&postponed, with: [])
    }
}

extension HostedServer {
    /// The number that identifies this member in the kernel's fair queues and resource budgets.
    var flow: Int { Self.flow(ofSlot: slot) }

    static func flow(ofSlot slot: Int) -> Int { slot + 1 }
}

extension ServerTable {
    /// The member whose `flow` property has the given value, or `nil` if the value identifies the node itself or a free
    /// slot.
    subscript(flow flow: Int) -> HostedServer? { flow == TurnBudget.nodeFlow ? nil : self[slot: flow - 1] }
}

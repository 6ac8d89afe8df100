import FlotillaConsensus
import FlotillaMemory

/// Shares the event loop's time fairly among flows.
///
/// Work is divided into *steps*. A step runs immediately if the current turn of the event loop has time left. Otherwise
/// the step's flow waits until the end of a turn, where the waiting flows are served in fair order. A step cannot be
/// interrupted, so a turn lasts at most 2 ms plus one step.
struct TurnBudget {
    static let turnNanoseconds: UInt64 = 2_000_000
    /// The time after which a step that processes many small items yields.
    static let stepNanoseconds: UInt64 = 500_000
    private static let longestRestNanoseconds: UInt64 = 10_000_000

    private var queue = FairQueue(headStart: Int(stepNanoseconds))
    private var spent: UInt64 = 0
    /// The time in this turn that may be spent on steps that run immediately instead of from the queue, in nanoseconds.
    private var inlineLimit = turnNanoseconds
    private var hasServedQueue = false
    /// The flow whose next step of work may run even if the time of this event loop turn is used up.
    private var granted: Flow?
    /// For each flow, the number of times that `next` has selected the flow.
    private var turnCounts: [Int] = []
    /// The flows whose remaining work is postponed to the next event loop turn.
    private var postponed: [Flow] = []

    /// The flows whose last step of work took longer than a whole event loop turn. These flows pause between steps
    /// while other flows are active, because another member's command needs several turns and would otherwise wait for
    /// a slow step in each turn.
    private var slow: Set<Flow> = []
    private var resting: Set<Flow> = []
    private(set) var restEnd: Instant?
    /// The flows that have recently run a step that was shorter than a turn.
    private var active = RecentActivity()

    // MARK: Steps

    /// Returns whether `flow` may run a step of work now. After running the step, the caller must call `charge`.
    @inline(__always)
    func allowsStep(of flow: Flow) -> Bool {
        spent < inlineLimit && !queue.contains(flow) && !mustRest(flow) || granted == flow
    }

    @inline(__always)
    private func mustRest(_ flow: Flow) -> Bool { restEnd != nil && slow.contains(flow) }

    /// Charges the duration of a finished step of work to the current event loop turn and to `flow`.
    ///
    /// - Parameter now: The time before the step began.
    @inline(__always)
    mutating func charge(_ nanoseconds: UInt64, to flow: Flow, now: Instant) {
        spent += nanoseconds
        granted = nil
        if !queue.isEmpty || hasServedQueue { queue.charge(Int(nanoseconds), to: flow) }
        guard nanoseconds < Self.turnNanoseconds else { return rest(flow, after: nanoseconds, now: now) }
        if !slow.isEmpty { slow.remove(flow) }
        active.record(flow.index, at: now.nanoseconds)
    }

    /// Charges the current turn for the time that the socket will need to send a response, estimated at one millisecond
    /// per megabyte.
    mutating func reserve(forSending bytes: Int) { spent += UInt64(bytes) }

    private mutating func rest(_ flow: Flow, after nanoseconds: UInt64, now: Instant) {
        slow.insert(flow)
        guard active.hasUser(otherThan: flow.index, at: now.nanoseconds) else { return }
        restEnd = now + .nanoseconds(nanoseconds + min(nanoseconds, Self.longestRestNanoseconds))
    }

    // MARK: Waiting

    /// Queues `flow` to run its work at the end of an event loop turn. A flow that is pausing after a slow step is
    /// queued only after the pause has ended.
    mutating func wake(_ flow: Flow) {
        if mustRest(flow) { resting.insert(flow) } else { queue.wake(flow) }
    }

    /// Postpones the remaining work of `flow` to the next event loop turn, even if the current turn has time left.
    mutating func postpone(_ flow: Flow) { postponed.append(flow) }

    /// Returns the waiting flow that may run next, and the number of times that the flow has been selected. Returns
    /// `nil` if no flow is waiting or the time of this event loop turn is used up.
    mutating func next() -> (flow: Flow, turns: Int)? {
        granted = nil
        while hasTime, !queue.isEmpty, let flow = queue.next() {
            guard !mustRest(flow) else {
                resting.insert(flow)
                continue
            }
            hasServedQueue = true
            while turnCounts.count <= flow.index { turnCounts.append(0) }
            turnCounts[flow.index] += 1
            return (flow, turnCounts[flow.index])
        }
        return nil
    }

    /// Allows the flow that `next` has returned to run one step of work.
    mutating func grant(_ flow: Flow) { granted = flow }

    // MARK: Turns

    var hasTime: Bool { spent < Self.turnNanoseconds }

    /// Whether any flow is waiting for event loop time, not counting the flows that are pausing after a slow step.
    var hasWaitingFlows: Bool { !queue.isEmpty }

    mutating func endRestIfDue(at now: Instant) {
        guard let restEnd, restEnd <= now else { return }
        self.restEnd = nil
        for flow in resting { queue.wake(flow) }
        resting.removeAll()
    }

    /// Resets the time budget for the next event loop turn. Half of the next turn is reserved for the flows that are
    /// waiting for time, or the whole turn if no waiting flow was served in the current turn.
    ///
    /// - Returns: The flows that were postponed to the next turn.
    mutating func beginNextTurn() -> [Flow] {
        inlineLimit = queue.isEmpty ? Self.turnNanoseconds : hasServedQueue ? Self.turnNanoseconds / 2 : 0
        (spent, hasServedQueue) = (0, false)
        return exchange(&postponed, with: [])
    }
}

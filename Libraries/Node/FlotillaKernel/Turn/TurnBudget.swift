import FlotillaConsensus

/// Shares the time of the event loop among flows. Each server is a flow, and so is the node itself.
///
/// Work comes in steps. While the turn has time, a step runs at once. Otherwise its flow waits for the end of a turn,
/// where flows go in a fair order. A step can't be interrupted, so a turn takes 2 ms and one step at most.
struct TurnBudget {
    /// The flow of requests that are about no server.
    static let nodeFlow = 0
    static let turnNanoseconds: UInt64 = 2_000_000
    /// A step that consists of many small parts ends after this time.
    static let stepNanoseconds: UInt64 = 500_000
    private static let longestRestNanoseconds: UInt64 = 10_000_000
    /// For how long after a short step a flow counts as active.
    private static let activeTime = Duration.milliseconds(200)

    private var queue = FairQueue(headStart: Int(stepNanoseconds))
    private var spent: UInt64 = 0
    /// How much of this turn may go to steps that have not waited.
    private var inlineLimit = turnNanoseconds
    private var hasServedQueue = false
    /// The flow whose next step may run whatever was spent.
    private var granted: Int?
    /// How often each flow has had its turn.
    private var turnCounts: [Int] = []
    /// The flows that go on in the next turn.
    private var postponed: [Int] = []

    /// The flows whose last step was longer than a turn. A command needs several turns, and would wait for such a step in
    /// each. So these flows rest while others are active.
    private var slow: Set<Int> = []
    private var resting: Set<Int> = []
    private(set) var restEnd: Instant?
    /// The last short step, and the last one of any other flow.
    private var lastShort: (flow: Int, at: Instant)?
    private var otherShortAt: Instant?

    // MARK: Steps

    /// Whether a flow may run a step now. If so, it must `charge` it.
    @inline(__always)
    func allowsStep(of flow: Int) -> Bool {
        spent < inlineLimit && !queue.contains(flow) && !mustRest(flow) || granted == flow
    }

    @inline(__always)
    private func mustRest(_ flow: Int) -> Bool { restEnd != nil && slow.contains(flow) }

    /// Counts a step.
    ///
    /// - Parameter now: the time before the step.
    @inline(__always)
    mutating func charge(_ nanoseconds: UInt64, to flow: Int, now: Instant) {
        spent += nanoseconds
        granted = nil
        if !queue.isEmpty || hasServedQueue { queue.charge(Int(nanoseconds), to: flow) }
        guard nanoseconds < Self.turnNanoseconds else { return rest(flow, after: nanoseconds, now: now) }
        if !slow.isEmpty { slow.remove(flow) }
        if lastShort?.flow != flow { otherShortAt = lastShort?.at }
        lastShort = (flow, now)
    }

    /// Counts the time that the socket will take for an answer: about a millisecond for each megabyte.
    mutating func reserve(forSending bytes: Int) { spent += UInt64(bytes) }

    private mutating func rest(_ flow: Int, after nanoseconds: UInt64, now: Instant) {
        slow.insert(flow)
        guard let other = lastShort?.flow == flow ? otherShortAt : lastShort?.at, now < other + Self.activeTime else {
            return
        }
        restEnd = now + .nanoseconds(nanoseconds + min(nanoseconds, Self.longestRestNanoseconds))
    }

    // MARK: Waiting

    /// Lets a flow wait for its turn.
    mutating func wake(_ flow: Int) {
        if mustRest(flow) { resting.insert(flow) } else { queue.wake(flow) }
    }

    /// Has a flow go on in the next turn, even if this one has time left.
    mutating func postpone(_ flow: Int) { postponed.append(flow) }

    /// The flow whose turn it is, and how many turns it has had; `nil` if none waits, or the time is up.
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

    /// Allows one step to the flow that `next` has returned.
    mutating func grant(_ flow: Int) { granted = flow }

    // MARK: Turns

    var hasTime: Bool { spent < Self.turnNanoseconds }

    /// Whether some flow waits that does not rest.
    var hasWaitingFlows: Bool { !queue.isEmpty }

    mutating func endRestIfDue(at now: Instant) {
        guard let restEnd, restEnd <= now else { return }
        self.restEnd = nil
        for flow in resting { queue.wake(flow) }
        resting.removeAll()
    }

    /// Begins the next turn. Flows that wait get half of it, or all of it if they got nothing of this one.
    ///
    /// - Returns: the flows that were postponed.
    mutating func beginNextTurn() -> [Int] {
        inlineLimit = queue.isEmpty ? Self.turnNanoseconds : hasServedQueue ? Self.turnNanoseconds / 2 : 0
        (spent, hasServedQueue) = (0, false)
        return exchange(&postponed, with: [])
    }
}

extension HostedServer {
    /// Its number in the kernel's queues and shares.
    var flow: Int { Self.flow(ofSlot: slot) }

    static func flow(ofSlot slot: Int) -> Int { slot + 1 }
}

extension ServerTable {
    /// The server that has this number now; `nil` for the flow of the node itself.
    subscript(flow flow: Int) -> HostedServer? { flow == TurnBudget.nodeFlow ? nil : self[slot: flow - 1] }
}

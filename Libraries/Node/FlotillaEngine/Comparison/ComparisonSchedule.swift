import FlotillaConsensus
import FlotillaWire

/// Schedules time-based comparisons of a cluster's members, so that a leader detects divergence even if few entries are
/// applied.
struct ComparisonSchedule {
    private static let leastDelay = Duration.seconds(20)
    /// The rate at which all members of a node together may encode state for time-based comparisons. One member may use
    /// at most 1/32 of this rate.
    private static let bytesPerSecond = 512 << 10

    /// The index of the entry that was chosen for the last comparison.
    private var named = LogIndex.zero
    private var changedAt: Instant?
    private var turn: Instant?
    /// The encoded size of the state at the last comparison.
    private var stateBytes = 0

    /// Whether a member has asked for a comparison, which is then due even if nothing has changed.
    private(set) var isRequested = false

    mutating func request() { isRequested = true }

    mutating func note(stateBytes: Int) { self.stateBytes = stateBytes }

    /// Returns whether the members should now be compared after the entry `last`. Without a request, `false` if no
    /// entry was appended since the previous comparison.
    ///
    /// - Parameter servers: the number of members on this node.
    mutating func isDue(
        through last: LogIndex, snapshotBytes: Int, servers: Int, _ turns: inout ComparisonTurns, at now: Instant
    ) -> Bool {
        guard last != named || isRequested else { return false }
        let since = changedAt ?? now
        changedAt = since
        let bytes = min(max(stateBytes, snapshotBytes), 1 << 32)
        let delay = max(Self.leastDelay, .seconds(bytes * max(servers, 32) / Self.bytesPerSecond))
        if turn == nil, now - since >= delay { turn = turns.reserve(among: servers, at: now) }
        guard let turn, turn <= now else { return false }
        (named, isRequested) = (last, false)
        changedAt = nil
        self.turn = nil
        return true
    }
}

/// Spreads the comparisons of a node's leaders over time, so that their messages don't come in a burst.
struct ComparisonTurns {
    private static let distance = Duration.milliseconds(500)
    private static let longestRound = Duration.seconds(300)

    private var next = Instant(nanoseconds: 0)

    mutating func reserve(among servers: Int, at now: Instant) -> Instant {
        let turn = max(next, now)
        next = turn + min(Self.distance, Self.longestRound / max(servers, 1))
        return turn
    }
}

import FlotillaConsensus
import FlotillaWire

/// When a leader has its members compared, however few entries they apply.
struct ComparisonSchedule {
    private static let leastDelay = Duration.seconds(20)
    /// What all servers of a node together may encode for these comparisons. One server gets a 32nd at most.
    private static let bytesPerSecond = 512 << 10

    /// The entry that was last named for a comparison.
    private var named = LogIndex.zero
    private var changedAt: Instant?
    private var turn: Instant?
    /// The length of the state when it was last compared.
    private var stateBytes = 0

    mutating func note(stateBytes: Int) { self.stateBytes = stateBytes }

    /// Whether to compare after the last entry of the log now. Without new entries it never is.
    ///
    /// - Parameter servers: how many the node has.
    mutating func isDue(
        through last: LogIndex, snapshotBytes: Int, servers: Int, _ turns: inout ComparisonTurns, at now: Instant
    ) -> Bool {
        guard last != named else { return false }
        let since = changedAt ?? now
        changedAt = since
        let bytes = min(max(stateBytes, snapshotBytes), 1 << 32)
        let delay = max(Self.leastDelay, .seconds(bytes * max(servers, 32) / Self.bytesPerSecond))
        if turn == nil, now - since >= delay { turn = turns.reserve(among: servers, at: now) }
        guard let turn, turn <= now else { return false }
        named = last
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

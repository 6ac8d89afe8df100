import FlotillaConsensus
import FlotillaWire

/// When a leader has its members compared, however few entries they apply.
struct ComparisonSchedule {
    private static let leastDelay = Duration.seconds(20)
    /// What all servers of a node together may encode for these comparisons. One server gets a 32nd at most.
    private static let bytesPerSecond = 512 << 10
    /// The servers of a node take turns at this distance, so that their messages don't come in a burst.
    private static let turnNanoseconds: UInt64 = 250_000_000
    /// So a round takes five minutes at most.
    private static let turnsMax = 1_200

    /// The entry that was last named for a comparison.
    private var named = LogIndex.zero
    private var dueAt: Instant?
    /// The length of the state when it was last compared.
    private var stateBytes = 0

    mutating func note(stateBytes: Int) { self.stateBytes = stateBytes }

    /// Whether to compare after the last entry of the log now. Without new entries it never is.
    ///
    /// - Parameter slot: the server's place among the node's `servers`.
    mutating func isDue(through last: LogIndex, snapshotBytes: Int, slot: Int, of servers: Int, at now: Instant) -> Bool
    {
        guard last != named else { return false }
        guard let dueAt else {
            let bytes = min(max(stateBytes, snapshotBytes), 1 << 32)
            let earliest = now + max(Self.leastDelay, .seconds(bytes * max(servers, 32) / Self.bytesPerSecond))
            let round = UInt64(min(max(servers, 1), Self.turnsMax)) * Self.turnNanoseconds
            let turn = UInt64(slot) * Self.turnNanoseconds + round
            self.dueAt = earliest + .nanoseconds((turn - earliest.nanoseconds % round) % round)
            return false
        }
        guard dueAt <= now else { return false }
        named = last
        self.dueAt = nil
        return true
    }
}

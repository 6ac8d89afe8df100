import FlotillaConsensus
import FlotillaWire

/// When a leader has its members compared, however few entries they apply.
struct ComparisonSchedule {
    private static let leastDelay = Duration.seconds(20)
    /// What all servers of a node together may encode for these comparisons. One server gets a 32nd at most.
    private static let bytesPerSecond = 512 << 10
    /// The cost of the messages and the job, as bytes of state.
    private static let leastBytes = 4 << 10

    /// The entry that was last named for a comparison.
    private var named = LogIndex.zero
    private var changedAt: Instant?
    /// The length of the state when it was last compared.
    private var stateBytes = 0

    mutating func note(stateBytes: Int) { self.stateBytes = stateBytes }

    /// Whether to compare after the last entry of the log now. Without new entries it never is.
    ///
    /// - Parameter servers: how many the node has.
    mutating func isDue(through last: LogIndex, snapshotBytes: Int, servers: Int, at now: Instant) -> Bool {
        guard last != named else { return false }
        let since = changedAt ?? now
        changedAt = since
        let bytes = min(max(stateBytes, snapshotBytes, Self.leastBytes), 1 << 36)
        guard now - since >= max(Self.leastDelay, .seconds(bytes * max(servers, 32) / Self.bytesPerSecond)) else {
            return false
        }
        named = last
        changedAt = nil
        return true
    }
}

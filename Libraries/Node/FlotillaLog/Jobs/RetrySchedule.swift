import FlotillaConsensus

/// The times at which a node retries its failed jobs. All members share the same two deadlines, so no per-member timers
/// are needed.
struct RetrySchedule {
    /// The time at which to retry the writes that failed because the disk was full.
    private(set) var writes: Instant?
    /// The time at which to check for compactions to retry. Invariant: not later than any member's
    /// `Compaction.pauseEnd`.
    private var compactions: Instant?

    mutating func writeFailed(at now: Instant) { writes = now + .seconds(1) }

    mutating func scheduleCompactions(by time: Instant) { compactions = min(compactions ?? time, time) }

    /// Returns whether it is time to retry the failed writes, and clears that deadline if so.
    mutating func beginWrites(at now: Instant) -> Bool { Self.clear(&writes, ifDueAt: now) }

    /// Returns whether it is time to retry the paused compactions, and clears that deadline if so.
    mutating func beginCompactions(at now: Instant) -> Bool { Self.clear(&compactions, ifDueAt: now) }

    private static func clear(_ time: inout Instant?, ifDueAt now: Instant) -> Bool {
        guard let due = time, due <= now else { return false }
        time = nil
        return true
    }
}

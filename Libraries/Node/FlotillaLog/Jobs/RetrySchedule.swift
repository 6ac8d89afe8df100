import FlotillaConsensus

/// When a node retries its failed jobs. All servers share the two times, so that waiting costs nothing for each server.
struct RetrySchedule {
    /// When to retry the writes that found the disk full.
    private(set) var writes: Instant?
    /// Invariant: not later than the end of any server's compaction pause.
    private var compactions: Instant?

    mutating func writeFailed(at now: Instant) { writes = now + .seconds(1) }

    mutating func scheduleCompactions(by time: Instant) { compactions = min(compactions ?? time, time) }

    /// Returns whether the writes are due, and clears their time if so.
    mutating func beginWrites(at now: Instant) -> Bool { Self.clear(&writes, ifDueAt: now) }

    /// Returns whether the compactions are due, and clears their time if so.
    mutating func beginCompactions(at now: Instant) -> Bool { Self.clear(&compactions, ifDueAt: now) }

    private static func clear(_ time: inout Instant?, ifDueAt now: Instant) -> Bool {
        guard let due = time, due <= now else { return false }
        time = nil
        return true
    }
}

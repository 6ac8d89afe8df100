import FlotillaConsensus

/// Decides when a member compacts its segments, and which kind of compaction runs.
///
/// A minor compaction deletes the segments that have no live entries (entries that the state machine still needs). A
/// major compaction also rewrites the segments that have few live entries.
struct Compaction {
    private enum Cycle: Equatable {
        /// The number of compactions that have started since the last complete major compaction (a compaction that also
        /// rewrites segments).
        case counting(Int)
        case majorIsDue
    }

    /// Whether a compaction has been requested, because some segments may have become obsolete.
    private(set) var isDue = false
    private var cycle = Cycle.counting(0)
    /// The time at which a failed or unfinished compaction is retried. Invariant: no major compaction starts while this
    /// time is set.
    @Indirect private(set) var pauseEnd: Instant?
    /// The number of compactions that failed to read a file since the last successful major compaction, and the segment
    /// that caused the last failure.
    @Indirect private var readFailures: (count: Int, segment: UInt64?)?

    /// The segment that the last failed compaction could not read. The next compaction verifies this segment first.
    var suspectSegment: UInt64? { readFailures?.segment }

    private var wasMajor: Bool { cycle == .counting(0) }

    mutating func request() { isDue = true }

    mutating func makeNextMajor() { cycle = .majorIsDue }

    /// Requests a major compaction, which also rewrites segments, after a restart. The number of compactions since the
    /// last major compaction is not persisted, so a node that restarts often would otherwise never run a major
    /// compaction.
    mutating func requestAfterRestart() {
        request()
        makeNextMajor()
    }

    /// Records the start of a compaction, which must be due, and decides whether the compaction is major.
    ///
    /// - Parameter sparesEntries: Whether the compaction must keep extra entries for readers of the log or of older
    ///   snapshots. A major compaction is then followed by another major compaction.
    /// - Returns: Whether the compaction is major.
    mutating func begin(majorEvery interval: Int, sparesEntries: Bool) -> Bool {
        precondition(isDue, "a compaction begins that is not due")
        isDue = false
        if case .counting(let count) = cycle { cycle = count + 1 < interval ? .counting(count + 1) : .majorIsDue }
        guard cycle == .majorIsDue, pauseEnd == nil else { return false }
        if !sparesEntries { cycle = .counting(0) }
        return true
    }

    mutating func recordSuccess() { if wasMajor { readFailures = nil } }

    /// Records that a compaction could not read a file.
    ///
    /// - Returns: The delay before the next attempt, which doubles with each failure from 1 to 256 seconds.
    mutating func recordReadFailure(in segment: UInt64?) -> Duration {
        let count = readFailures?.count ?? 0
        readFailures = (count + 1, segment)
        return .seconds(1 << min(count, 8))
    }

    /// Schedules a retry of the last compaction at `end`. A major compaction is retried as a major compaction.
    mutating func pause(until end: Instant) {
        if wasMajor { makeNextMajor() }
        pauseEnd = end
    }

    mutating func resume() {
        precondition(pauseEnd != nil, "compactions are not paused")
        pauseEnd = nil
        request()
    }
}

import FlotillaConsensus

/// Decides when a server compacts its segments, and which kind of compaction runs.
///
/// A minor compaction deletes segments without live entries. A major compaction also rewrites segments that have few
/// live entries.
struct Compaction {
    private enum Cycle: Equatable {
        /// The number of compactions that have started since the last complete major compaction.
        case counting(Int)
        case majorIsDue
    }

    /// Whether some segments may have become obsolete.
    private(set) var isDue = false
    private var cycle = Cycle.counting(0)
    /// When a failed or unfinished compaction is repeated. Invariant: no major compaction starts during the pause.
    @Indirect private(set) var pauseEnd: Instant?
    /// How many compactions could not read a file since the last successful major compaction, and the last segment.
    @Indirect private var readFailures: (count: Int, segment: UInt64?)?

    /// The segment that the next compaction verifies first.
    var suspectSegment: UInt64? { readFailures?.segment }

    private var wasMajor: Bool { cycle == .counting(0) }

    mutating func request() { isDue = true }

    mutating func makeNextMajor() { cycle = .majorIsDue }

    /// The count is not stored, so a node that restarts often would otherwise never reach a major compaction.
    mutating func requestAfterRestart() {
        request()
        makeNextMajor()
    }

    /// - Parameter sparesEntries: whether the compaction must keep entries for readers. A major compaction is then
    ///   followed by another major compaction.
    /// - Returns: whether the compaction is major.
    mutating func begin(majorEvery interval: Int, sparesEntries: Bool) -> Bool {
        precondition(isDue, "a compaction begins that is not due")
        isDue = false
        if case .counting(let count) = cycle { cycle = count + 1 < interval ? .counting(count + 1) : .majorIsDue }
        guard cycle == .majorIsDue, pauseEnd == nil else { return false }
        if !sparesEntries { cycle = .counting(0) }
        return true
    }

    mutating func recordSuccess() { if wasMajor { readFailures = nil } }

    /// - Returns: the pause before the next attempt, which doubles from 1 to 256 seconds.
    mutating func recordReadFailure(in segment: UInt64?) -> Duration {
        let count = readFailures?.count ?? 0
        readFailures = (count + 1, segment)
        return .seconds(1 << min(count, 8))
    }

    /// Schedules another compaction of the same kind.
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

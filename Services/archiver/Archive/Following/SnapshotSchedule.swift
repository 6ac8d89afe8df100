/// Decides when the next snapshot of a changed cluster is due.
///
/// Snapshots that members take automatically are ignored, so the archiver's workload depends only on its own interval.
struct SnapshotSchedule {
    private static let firstPause = Duration.seconds(1)

    private let interval: Duration
    private var last: ContinuousClock.Instant?
    /// The minimum delay before an urgent snapshot, which is needed to continue the log after a gap. The delay doubles
    /// with each urgent snapshot, so that repeated gaps don't fill the archive.
    private var pause = firstPause

    init(interval: Duration) { self.interval = interval }

    /// Returns the time until the next snapshot is due, or zero if it is due now.
    ///
    /// - Parameter isNeeded: whether archiving of the log cannot continue without a new snapshot.
    func wait(isNeeded: Bool, now: ContinuousClock.Instant = .now) -> Duration {
        guard let last else { return .zero }
        return max(.zero, last + (isNeeded ? min(pause, interval) : interval) - now)
    }

    /// Notes that a snapshot has been archived, and when it was begun.
    mutating func noteSnapshot(begunAt moment: ContinuousClock.Instant, wasNeeded: Bool) {
        pause = wasNeeded && last != nil ? min(pause * 2, interval) : Self.firstPause
        last = moment
    }
}

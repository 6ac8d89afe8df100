import Foundation

/// The policy that decides which snapshots of a cluster are kept in an archive.
///
/// Restoring to a point in time needs the newest snapshot before that time, and the log after that snapshot. That
/// snapshot is therefore kept regardless of its age. All times are in milliseconds since 1970.
package struct Retention: Equatable, Sendable {
    /// The number of snapshots to keep if `keep` is not set.
    static let defaultCount = 10
    /// How far back a restore can go if neither `keep` nor `keep-days` is set: 24 hours.
    private static let defaultWindow: Int64 = 86_400_000
    /// The minimum time between snapshots that are kept only because of `extendedSince`. The archived log covers the
    /// time between them.
    private static let extendedSpacing: Int64 = 3_600_000

    /// The number of snapshots to keep, at least 1. A snapshot that was archived within `spacing` of the previous
    /// snapshot is not counted.
    package var count: Int
    /// A snapshot that was archived less than this many milliseconds after the previous snapshot is removed, unless it
    /// is the newest snapshot or follows a gap in the log.
    package var spacing: Int64
    /// A restore to this time must remain possible, even if that requires more than `count` snapshots; `nil` for no
    /// such guarantee.
    package var promisedSince: Int64?
    /// Snapshots that are needed only for restores to before this time are removed. This overrides the other settings;
    /// `nil` for no age limit.
    package var archivedBefore: Int64?
    /// A restore to this time stays possible as long as the archive is within its `SizeLimit`.
    var extendedSince: Int64?

    /// Creates a retention policy. A `count` below 1 is treated as 1.
    package init(count: Int, spacing: Int64 = 0, promisedSince: Int64? = nil, archivedBefore: Int64? = nil) {
        self.count = max(1, count)
        self.spacing = spacing
        self.promisedSince = promisedSince
        self.archivedBefore = archivedBefore
    }

    /// Creates the retention policy of a running archiver that takes up to one snapshot per `interval`.
    ///
    /// - Parameters:
    ///   - keep: the number of snapshots to keep; `nil` to keep the default number and also the history of `days`.
    ///   - days: the number of days of history to keep; `nil` for one day, or for no limit if `keep` is set.
    init(count keep: Int?, interval: Duration, days: Double?, now: Date = .now) {
        let count = keep ?? Self.defaultCount
        let milliseconds = interval / .milliseconds(1)
        // Use 90% of the interval as the spacing, because a snapshot that takes less time than its predecessor is
        // archived less than one interval after it.
        self.init(
            count: count, spacing: Int64(milliseconds * 0.9),
            promisedSince: now.milliseconds - Int64(milliseconds * Double(count - 1)),
            archivedBefore: days.map { now.addingTimeInterval(-$0 * 86_400).milliseconds })
        if keep == nil { extendedSince = archivedBefore ?? now.milliseconds - Self.defaultWindow }
    }

    /// The properties of a snapshot that determine whether the snapshot is kept.
    struct Candidate: Equatable {
        var id: Int64
        var archivedAt: Int64
        /// Whether the archived log resumes at this snapshot after a gap, so that its state cannot be reached from an
        /// earlier snapshot.
        var beginsLog = false
    }

    /// Returns the IDs of the snapshots to remove, given all snapshots of one cluster in log order. The newest snapshot
    /// is always kept.
    ///
    /// Snapshots are thinned out starting from the oldest, so the result does not depend on how often the archive is
    /// pruned.
    func superfluous(among snapshots: [Candidate]) -> [Int64] {
        var kept: [Candidate] = []
        // The positions in `kept` of the snapshots that count towards `count`.
        var spaced: [Int] = []
        for (position, snapshot) in snapshots.enumerated() {
            let counts = !isClose(snapshot, after: spaced.last.map { kept[$0] }, within: spacing)
            if counts { spaced.append(kept.count) }
            if counts || snapshot.beginsLog || position == snapshots.count - 1 { kept.append(snapshot) }
        }
        func base(for moment: Int64) -> Int { kept.lastIndex { $0.archivedAt <= moment } ?? 0 }
        var first = count == 1 ? kept.count - 1 : spaced.suffix(count).first ?? 0
        if let promisedSince, count > 1 { first = min(first, base(for: promisedSince)) }
        let earliest = archivedBefore.map(base) ?? 0
        first = max(first, earliest)
        let extended = kept.prefix(first).dropFirst(max(earliest, extendedSince.map(base) ?? first))
        let staying = Set((thinned(extended) + kept.dropFirst(first)).map(\.id))
        return snapshots.map(\.id).filter { !staying.contains($0) }
    }

    /// Returns the times to which `extendedSince` can be advanced to shorten the restore window, in log order. Each
    /// time makes one more snapshot removable.
    func laterStarts(among snapshots: [Candidate]) -> [Int64] {
        var minimum = self
        minimum.extendedSince = nil
        let removable = Set(minimum.superfluous(among: snapshots))
        return zip(snapshots, snapshots.dropFirst()).prefix { removable.contains($0.0.id) }.map(\.1.archivedAt)
    }

    private func thinned(_ snapshots: ArraySlice<Candidate>) -> [Candidate] {
        snapshots.reduce(into: []) { kept, snapshot in
            if snapshot.beginsLog || !isClose(snapshot, after: kept.last, within: Self.extendedSpacing) {
                kept.append(snapshot)
            }
        }
    }

    private func isClose(_ snapshot: Candidate, after before: Candidate?, within spacing: Int64) -> Bool {
        // Compare the absolute difference and guard against overflow, because the two archiving times may be in any
        // order and arbitrarily far apart if the clock was set back.
        before.map { before in
            let (distance, isFar) = snapshot.archivedAt.subtractingReportingOverflow(before.archivedAt)
            return !isFar && distance.magnitude < UInt64(clamping: spacing)
        } ?? false
    }
}

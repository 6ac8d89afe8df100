import Foundation

/// Which snapshots of a cluster stay in an archive.
///
/// Restoring to a time needs the newest snapshot before that time, and the log after it. So that snapshot stays,
/// however old it is. All times are in milliseconds since 1970.
package struct Retention: Equatable, Sendable {
    /// The number of snapshots to keep if `keep` is not set.
    static let defaultCount = 10
    /// The restore window if `keep` is not set.
    private static let defaultWindow: Int64 = 86_400_000
    /// The distance between snapshots that stay only because of `extendedSince`. The log covers the time between them.
    private static let extendedSpacing: Int64 = 3_600_000

    /// How many snapshots stay, 1 or more. Those within `spacing` of the previous one don't count.
    package var count: Int
    /// A snapshot that was archived less than this many milliseconds after the previous one is removed, unless it is
    /// the newest or follows a gap in the log.
    package var spacing: Int64
    /// A restore to this time must stay possible, even if that needs more than `count` snapshots; `nil` for no promise.
    package var promisedSince: Int64?
    /// Restores to earlier times need not be possible. This overrides the other settings; `nil` for no age limit.
    package var archivedBefore: Int64?
    /// A restore to this time stays possible as long as the archive is within its `SizeLimit`.
    var extendedSince: Int64?

    /// Creates a retention. A `count` below 1 is raised to 1.
    package init(count: Int, spacing: Int64 = 0, promisedSince: Int64? = nil, archivedBefore: Int64? = nil) {
        self.count = max(1, count)
        self.spacing = spacing
        self.promisedSince = promisedSince
        self.archivedBefore = archivedBefore
    }

    /// The retention of an archiver that takes a snapshot at every interval.
    ///
    /// - Parameters:
    ///   - keep: the number of snapshots; `nil` for the default number, extended to the default window.
    ///   - days: how far back a restore can go at most; `nil` for no limit.
    init(count keep: Int?, interval: Duration, days: Double?, now: Date = .now) {
        let count = keep ?? Self.defaultCount
        let milliseconds = interval / .milliseconds(1)
        // The spacing is a little less than the interval, since a snapshot may take less time than the previous one.
        self.init(
            count: count, spacing: Int64(milliseconds * 0.9),
            promisedSince: now.milliseconds - Int64(milliseconds * Double(count - 1)),
            archivedBefore: days.map { now.addingTimeInterval(-$0 * 86_400).milliseconds })
        if keep == nil { extendedSince = now.milliseconds - Self.defaultWindow }
    }

    /// The properties of a snapshot that decide whether it stays.
    struct Candidate: Equatable {
        var id: Int64
        var archivedAt: Int64
        /// Whether the archived log resumes at this snapshot after a gap, so that no earlier snapshot leads to it.
        var beginsLog = false
    }

    /// Returns the snapshots to remove, given all snapshots of one cluster in log order. The newest always stays.
    ///
    /// Snapshots are thinned out from the oldest on, so the result does not depend on how often this runs.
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

    /// The values of `extendedSince` at which one more snapshot is removed, in log order.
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
        // If the clock was set back, the distance may be negative or of any size.
        before.map { before in
            let (distance, isFar) = snapshot.archivedAt.subtractingReportingOverflow(before.archivedAt)
            return !isFar && distance.magnitude < UInt64(clamping: spacing)
        } ?? false
    }
}

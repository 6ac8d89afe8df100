import FlotillaConsensus
import FlotillaWire

/// A segment to repair.
struct RepairTarget {
    var segment: UInt64
    /// Whether the segment is intact but lacks entries within its index range, instead of being corrupted.
    var isForGap = false
}

/// The corrupted or missing entries of a member that are known but are not currently being repaired.
package struct RepairBacklog {
    /// The minimum time between an unsuccessful search for missing entries and the next search.
    private static let searchInterval = Duration.seconds(60)

    /// The repair that starts next. Only the latest request is kept, because later reads will detect any other
    /// corruption again.
    private(set) var waiting: RepairTarget?
    private var searchFailedAt: Instant?
    @Indirect private var lostEntries: LostEntries?

    /// The indexes of the most recent entries that could not be repaired because no member had them.
    package var lostIndexes: [LogIndex] { lostEntries?.indexes ?? [] }

    func allowsGapSearch(at now: Instant) -> Bool { searchFailedAt.map { $0 + Self.searchInterval <= now } ?? true }

    mutating func setWaiting(_ target: RepairTarget?) { waiting = target }

    mutating func pauseGapSearches(at now: Instant) { searchFailedAt = now }

    mutating func resumeGapSearches() { searchFailedAt = nil }

    mutating func markLost(_ index: LogIndex) {
        var entries = lostEntries ?? LostEntries()
        entries.add(index)
        lostEntries = entries
    }

    /// Returns whether the member may take a snapshot now to make lost entries obsolete. If so, starts the next, longer
    /// interval between such snapshots.
    mutating func admitSnapshot(at now: Instant) -> Bool { lostEntries?.admitSnapshot(at: now) ?? false }
}

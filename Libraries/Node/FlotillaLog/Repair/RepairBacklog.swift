import FlotillaConsensus
import FlotillaWire

/// A segment to repair.
struct RepairTarget {
    var segment: UInt64
    /// See `Repair.Subject.segment`.
    var isForGap = false
}

/// The damage of a server that is known but is not being repaired now.
package struct RepairBacklog {
    /// The minimum time between an unsuccessful search for missing entries and the next search.
    private static let searchInterval = Duration.seconds(60)

    /// The repair that starts next. Only the latest request is kept, because later reads find other damage again.
    private(set) var waiting: RepairTarget?
    private var searchFailedAt: Instant?
    @Indirect private var lostEntries: LostEntries?

    /// The most recent entries that no member had.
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

    /// Returns whether the server may take a snapshot because of lost entries, and counts that snapshot.
    mutating func admitSnapshot(at now: Instant) -> Bool { lostEntries?.admitSnapshot(at: now) ?? false }
}

import FlotillaConsensus
import FlotillaWire

/// Records the log entries that could not be repaired because no member had them, and limits the rate of the snapshots
/// that are taken to make those entries obsolete.
///
/// The state machine may keep referring to such an entry for a long time, and each snapshot writes the whole state. The
/// interval between snapshots therefore doubles from 10 to 640 seconds.
struct LostEntries {
    private static let limit = 64

    /// The indexes of the most recently lost entries. Invariant: at most `limit` indexes, without duplicates.
    private(set) var indexes: [LogIndex] = []
    private var snapshots = 0
    private var next: Instant?

    func contains(_ index: LogIndex) -> Bool { indexes.contains(index) }

    /// Records a lost entry. A newly lost entry resets the interval between snapshots, because an immediate snapshot
    /// may make that entry obsolete.
    mutating func add(_ index: LogIndex) {
        guard !contains(index) else { return }
        indexes = indexes.suffix(Self.limit - 1) + [index]
        (snapshots, next) = (0, nil)
    }

    /// Returns whether a snapshot may be taken now. If so, starts the next, longer interval between snapshots.
    mutating func admitSnapshot(at now: Instant) -> Bool {
        if let next, now < next { return false }
        next = now + .seconds(10 << min(snapshots, 6))
        snapshots += 1
        return true
    }
}

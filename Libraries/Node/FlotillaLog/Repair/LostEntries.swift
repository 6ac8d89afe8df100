import FlotillaConsensus
import FlotillaWire

/// The entries of a server that no member had, and when the server may next take a snapshot to make them obsolete.
///
/// The values may stay live for a long time, and each snapshot writes the whole state. The pause between snapshots
/// therefore doubles from 10 to 640 seconds.
struct LostEntries {
    private static let limit = 64

    /// Invariant: at most `limit` indexes, without duplicates.
    private(set) var indexes: [LogIndex] = []
    private var snapshots = 0
    private var next: Instant?

    func contains(_ index: LogIndex) -> Bool { indexes.contains(index) }

    /// A new entry resets the pause, because the next snapshot may not need that entry.
    mutating func add(_ index: LogIndex) {
        guard !contains(index) else { return }
        indexes = indexes.suffix(Self.limit - 1) + [index]
        (snapshots, next) = (0, nil)
    }

    /// Returns whether a snapshot may be taken now, and counts that snapshot.
    mutating func admitSnapshot(at now: Instant) -> Bool {
        if let next, now < next { return false }
        next = now + .seconds(10 << min(snapshots, 6))
        snapshots += 1
        return true
    }
}

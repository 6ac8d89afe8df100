import DequeModule
import FlotillaWire

/// The snapshots that this node has taken recently. Archivers wait for additions to this list.
struct RecentSnapshots {
    /// The sequence number of the latest snapshot in the list. Sequence numbers are not valid across a restart of the
    /// node.
    private(set) var number: UInt64
    private var snapshots: Deque<SnapshotAnnouncements.Snapshot> = []
    /// The clients that wait for the next snapshot.
    var waiters = WaitList<Void>()

    /// Creates an empty list of snapshots.
    ///
    /// - Parameter start: a random number from which the first sequence number is derived, so that sequence numbers
    ///   from before the node's restart are recognised as unknown.
    init(start: UInt64) { number = start >> 1 }

    mutating func add(_ snapshot: SnapshotAnnouncements.Snapshot) {
        number += 1
        snapshots.append(snapshot)
        if snapshots.count > Limits.announcedSnapshots { snapshots.removeFirst() }
    }

    /// Returns the snapshots that were added after the sequence number `old`. The result is empty and marked as
    /// incomplete if `old` is unknown or too old.
    func since(_ old: UInt64) -> SnapshotAnnouncements {
        guard old <= number, number - old <= UInt64(snapshots.count) else {
            return SnapshotAnnouncements(number: number, isIncomplete: true, snapshots: [])
        }
        return SnapshotAnnouncements(
            number: number, isIncomplete: false, snapshots: Array(snapshots.suffix(Int(number - old))))
    }
}

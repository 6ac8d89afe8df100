import FlotillaStorage
import FlotillaWire

/// Tracks the members of one node whose files were removed before their deletion was durable.
///
/// A node may remove these files early only while its write-ahead log has no disk space for the deletion record. If the
/// node then restarts, recovery finds the member without its files, and marks the member as `lost`.
package struct EarlyRemovals {
    /// The members whose deletion records have been submitted to the write-ahead log, but are not durable yet.
    private var pending: Set<ServerUID> = []
    private var removed: Set<ServerUID> = []

    package init() {}

    /// Records the deletions among the records that the node submits to its write-ahead log.
    package mutating func submitted(_ records: [WALRecord]) {
        for case .serverDeleted(let uid, _, _, _) in records { pending.insert(uid) }
    }

    /// Records the deletions that have become durable. Recovery must never find those members again.
    package mutating func becameDurable(_ notices: [DurableNotice]) {
        for case .serverDeleted(let uid) in notices {
            pending.remove(uid)
            removed.remove(uid)
        }
    }

    /// Records that the node starts to remove the files of a member.
    package mutating func removesFiles(of uid: ServerUID, isDiskFull: Bool) {
        if isDiskFull, pending.contains(uid) { removed.insert(uid) }
    }

    /// Returns whether recovery may mark the member as `lost`, although the disk is not corrupted.
    package func mayBeLost(_ uid: ServerUID) -> Bool { removed.contains(uid) }
}

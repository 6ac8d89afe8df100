import FlotillaConsensus
import FlotillaLog
import FlotillaStorage

/// The progress of restoring a server's state machine from a snapshot.
package struct MachineRestore {
    /// The snapshot that is being read. The result of an earlier restore is ignored.
    @Indirect private(set) var file: SnapshotFile? { didSet { isRunning = file != nil } }
    /// Invariant: equals `file != nil`. The value is stored because every turn reads it.
    package private(set) var isRunning = false
    /// Whether the server has no state machine yet, because its snapshot has not been read.
    private(set) var isMachineMissing = false
    /// The snapshot that the disk refused to read, until the next attempt begins.
    @Indirect private(set) var unreadFile: SnapshotFile?
    /// When the disk first refused to read the snapshot.
    private(set) var unreadSince: Instant?
    /// Whether the unread snapshot came from another member. The restored state machine is then notified.
    private(set) var owesInstallNotice = false

    mutating func markMachineMissing(afterInstallation: Bool) {
        isMachineMissing = true
        owesInstallNotice = afterInstallation
    }

    mutating func begin(from snapshot: SnapshotFile) { file = snapshot }

    mutating func succeed() {
        precondition(isRunning, "no restore is running")
        (file, unreadSince, isMachineMissing, owesInstallNotice) = (nil, nil, false, false)
    }

    mutating func fail() {
        precondition(isRunning, "no restore is running")
        file = nil
    }

    mutating func markUnread(_ snapshot: SnapshotFile, at now: Instant) {
        unreadFile = snapshot
        unreadSince = unreadSince ?? now
    }

    mutating func removeUnreadFile() -> SnapshotFile? { unreadFile.take() }

    /// Called when a newer snapshot has made the unread snapshot obsolete.
    mutating func forgetUnread() { (unreadFile, unreadSince, owesInstallNotice) = (nil, nil, false) }
}

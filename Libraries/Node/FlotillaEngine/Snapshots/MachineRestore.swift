import FlotillaConsensus
import FlotillaLog
import FlotillaStorage

/// The progress of restoring a member's state machine from a snapshot.
package struct MachineRestore {
    /// The snapshot that is being restored. The engine ignores the result of a restore job for any other snapshot.
    @Indirect private(set) var file: SnapshotFile? { didSet { isRunning = file != nil } }
    /// Whether a restore is running. The value always equals `file != nil`, and is stored separately because every turn
    /// reads it.
    package private(set) var isRunning = false
    /// Whether the member has no state machine yet, because its snapshot has not been read.
    private(set) var isMachineMissing = false
    /// The snapshot that could not be read because of a file system error. Reset to `nil` when the next attempt begins.
    @Indirect package private(set) var unreadFile: SnapshotFile?
    /// The time at which reading the snapshot first failed with a file system error.
    private(set) var unreadSince: Instant?
    /// Whether the unreadable snapshot came from another member, so that the state machine must be notified of the
    /// installation after the restore succeeds.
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

    /// Stops retrying an unreadable snapshot. Called when a newer snapshot has made that snapshot obsolete.
    mutating func forgetUnread() { (unreadFile, unreadSince, owesInstallNotice) = (nil, nil, false) }
}

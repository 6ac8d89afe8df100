import FlotillaLog
import FlotillaStorage
import FlotillaWire

/// Files are normally removed only after a record in the write-ahead log is durable. If the log has no disk space for that
/// record, the files are removed first.
extension Kernel {
    /// Removes obsolete files early if the write-ahead log is blocked by a full disk. Called once a second.
    func freeDiskSpaceForLog() {
        guard engine.isLogBlockedByDiskSpace else { return }
        // Remove the files of deleted members before their deletion is durable. After a crash, recovery notices the
        // missing files and quarantines these members.
        for server in deletions.claimUnrecorded() {
            _ = discarded.removeOrder(for: server)
            // The removal is repeated when the record of the deletion is durable.
            engine.startJob(.removeServer(keeping: nil), of: server) { _ in }
        }
        // Remove the files that the newest snapshot makes obsolete. This is safe because recovery starts from the
        // newest snapshot even if the write-ahead log has no record of that snapshot.
        engine.raiseFloorsWithoutRecords()
    }
}

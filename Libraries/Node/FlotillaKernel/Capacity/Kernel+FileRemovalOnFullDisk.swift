import FlotillaLog
import FlotillaStorage
import FlotillaWire

/// Files are normally removed only after a record in the write-ahead log is durable. If the log has no disk space for that
/// record, the files are removed first.
extension Kernel {
    var isLogBlockedByDiskSpace: Bool {
        walStatus.diskFull && walStatus.waitingForFile && capacity.estimator.isDiskTight
    }

    /// Removes obsolete files early if the write-ahead log is blocked by a full disk. Called once a second.
    func freeDiskSpaceForLog() {
        guard isLogBlockedByDiskSpace else { return }
        // Remove the files of deleted members before their deletion is durable. After a crash, recovery notices the
        // missing files and quarantines these members.
        for server in deletions.claimUnrecorded() {
            _ = discarded.removeOrder(for: server)
            start(.removeServer(keeping: nil), of: server, .chore)
        }
        // Remove the files that the newest snapshot makes obsolete. This is safe because recovery starts from the
        // newest snapshot even if the write-ahead log has no record of that snapshot.
        for server in servers where !server.log.work.isInstalling {
            guard let newest = server.log.snapshots.newestSnapshot, newest != server.log.floor else { continue }
            floorIsDurable(server, newest.index)
        }
    }
}

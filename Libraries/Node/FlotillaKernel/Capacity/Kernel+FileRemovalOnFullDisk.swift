import FlotillaLog
import FlotillaStorage
import FlotillaWire

/// Files are normally removed only after a record in the write-ahead log is durable. If the log has no disk space for that
/// record, the files are removed first.
extension Kernel {
    var isLogBlockedByDiskSpace: Bool {
        walStatus.diskFull && walStatus.waitingForFile && capacity.estimator.isDiskTight
    }

    /// Called once a second.
    func freeDiskSpaceForLog() {
        guard isLogBlockedByDiskSpace else { return }
        // After a crash, recovery notices the missing files and quarantines these servers.
        for server in deletions.claimUnrecorded() {
            _ = discarded.removeOrder(for: server)
            start(.removeServer(keeping: nil), of: server, .chore)
        }
        // Recovery starts from the newest snapshot, with or without its record.
        for server in servers where !server.log.work.isInstalling {
            guard let newest = server.log.snapshots.newestSnapshot, newest != server.log.floor else { continue }
            floorIsDurable(server, newest.index)
        }
    }
}

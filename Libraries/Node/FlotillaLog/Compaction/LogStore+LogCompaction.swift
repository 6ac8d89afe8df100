import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Removes the Raft log entries and the older snapshots that a new snapshot makes obsolete.
///
/// The log keeps a *tail* of entries that the snapshot already covers, so that a slightly lagging follower can catch up
/// without a snapshot.
extension LogStore {
    /// Makes the snapshot at `index` the member's *floor*, the snapshot from which recovery starts, and releases the
    /// data that the snapshot covers. Called when the snapshot's `snapshotFloor` record is durable in the WAL.
    ///
    /// - Returns: The snapshot, or `nil` if it is already obsolete.
    package func raiseFloor(of server: Server, to index: LogIndex) -> SnapshotFile? {
        let log = server.log
        guard index >= log.floorIndex, let file = log.snapshots.snapshots.last(where: { $0.index == index }) else {
            return nil
        }
        log.raiseFloor(to: file)
        // Allow new searches for missing entries, because the new snapshot may refer to different entries.
        log.repairBacklog.resumeGapSearches()
        if file.liveCount == 0 { replaceUnflushedOffers(of: server) }
        releaseCovered(of: server)
        return file
    }

    /// Releases the log entries, segments and older snapshots that the current snapshot (`ServerLog.floor`) covers and
    /// that no reader still needs.
    func releaseCovered(of server: Server) {
        compactLog(of: server)
        host.releaseMemory(of: server)
        removeObsoleteSnapshots(of: server)
        flushLiveEntries(of: server)
        server.log.compaction.request()
        compactSegmentsIfDue(of: server)
        releaseLogFiles()
    }

    /// Releases the entries and files that were retained for snapshot transfers. Called after the last transfer has
    /// ended.
    func releaseSentSnapshots(of server: Server) {
        server.log.outgoing.filesWereReleased()
        releaseCovered(of: server)
    }

    /// Compacts the Raft log as far as the current snapshot allows, but keeps a tail for lagging followers and any
    /// entries that readers still need.
    func compactLog(of server: Server) {
        var end = lastIndexBeforeTail(of: server.log)
        if let unheld = lastUnheldIndex(of: server), unheld < end {
            end = unheld
            trackHold(of: server)
        }
        guard end > host.position(of: server).base else { return }
        precondition(end <= server.log.floorIndex, "no durable snapshot covers the log through \(end)")
        server.logChanged()
        host.step(server, .compacted(through: end))
    }

    func lastIndexBeforeTail(of log: ServerLog) -> LogIndex {
        guard let floor = log.floor?.index else { return .zero }
        // When disk space is low, keep fewer of the entries that the snapshot covers for lagging followers. Each
        // snapshot must then free about as much space as it uses, or the next snapshot would not fit.
        let bytes = min(settings.logTailBytes, host.disk.isTight ? host.disk.reserveBytes / 16 : .max)
        let byDisk = log.segments.start(ofBytes: bytes, through: floor).previous
        let byCount = LogIndex(floor.rawValue - min(UInt64(log.policy.logTail), floor.rawValue))
        let byMemory = log.table.start(ofBytes: settings.memoryTailBytes, through: floor).previous
        return max(byCount, byDisk, byMemory > log.flushed ? byMemory : .zero, min(log.reclaiming.tailLimit, floor))
    }

    func removeObsoleteSnapshots(of server: Server) {
        let log = server.log
        // Keep the current snapshot (the floor) even if a newer snapshot exists. Recovery depends on the floor until
        // the newer snapshot's WAL record is durable.
        let obsolete = log.snapshots.obsolete(keeping: log.filesInUse)
            .filter { $0.kind == .checkpoint || $0.index < log.floorIndex }
        guard !obsolete.isEmpty else { return }
        log.removeSnapshots(obsolete)
        start(.removeSnapshots(obsolete), of: server, .removeFiles(ObsoleteFiles(snapshots: obsolete)))
    }
}

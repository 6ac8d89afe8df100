import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Removes what a new snapshot makes obsolete: entries of the Raft log, and older snapshots.
///
/// The log keeps a *tail* of entries that the snapshot covers, so that a follower that lags slightly needs no snapshot.
extension LogStore {
    /// Called when the `snapshotFloor` record of a snapshot is durable in the WAL.
    ///
    /// - Returns: the new floor; `nil` if the snapshot is already obsolete.
    package func raiseFloor(of server: Server, to index: LogIndex) -> SnapshotFile? {
        let log = server.log
        guard index >= log.floorIndex, let file = log.snapshots.snapshots.last(where: { $0.index == index }) else {
            return nil
        }
        log.raiseFloor(to: file)
        // The new snapshot may need different entries.
        log.repairBacklog.resumeGapSearches()
        if file.liveCount == 0 { replaceUnflushedOffers(of: server) }
        releaseCovered(of: server)
        return file
    }

    /// Releases the entries, segments and older snapshots that the floor covers and that nobody reads.
    func releaseCovered(of server: Server) {
        compactLog(of: server)
        host.releaseMemory(of: server)
        removeObsoleteSnapshots(of: server)
        flushLiveEntries(of: server)
        server.log.compaction.request()
        compactSegmentsIfDue(of: server)
        releaseLogFiles()
    }

    /// Releases what was kept for transfers, after the last transfer has ended.
    func releaseSentSnapshots(of server: Server) {
        server.log.outgoing.filesWereReleased()
        releaseCovered(of: server)
    }

    /// Compacts the Raft log up to its tail, except for the entries that readers need.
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
        // On a tight disk, a snapshot must free about as much space as it uses, or the next snapshot would not fit.
        let bytes = min(settings.logTailBytes, host.disk.isTight ? host.disk.reserveBytes / 16 : .max)
        let byDisk = log.segments.start(ofBytes: bytes, through: floor).previous
        let byCount = LogIndex(floor.rawValue - min(UInt64(log.policy.logTail), floor.rawValue))
        let byMemory = log.table.start(ofBytes: settings.memoryTailBytes, through: floor).previous
        return max(byCount, byDisk, byMemory > log.flushed ? byMemory : .zero, min(log.reclaiming.tailLimit, floor))
    }

    func removeObsoleteSnapshots(of server: Server) {
        let log = server.log
        // The log begins after the floor until the record of a newer snapshot is durable.
        let obsolete = log.snapshots.obsolete(keeping: log.filesInUse)
            .filter { $0.kind == .checkpoint || $0.index < log.floorIndex }
        guard !obsolete.isEmpty else { return }
        log.removeSnapshots(obsolete)
        start(.removeSnapshots(obsolete), of: server, .removeFiles(ObsoleteFiles(snapshots: obsolete)))
    }
}

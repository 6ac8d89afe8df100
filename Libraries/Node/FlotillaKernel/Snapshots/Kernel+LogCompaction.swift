import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Removes what a new snapshot makes unnecessary: entries of the log, and older snapshots.
extension Kernel {
    /// The `snapshotFloor` record in the write-ahead log is durable: the snapshot replaces the log through its index.
    func floorIsDurable(_ server: HostedServer, _ index: LogIndex) {
        guard index >= server.storage.floor?.index ?? .zero,
            let file = server.storage.snapshots.snapshots.last(where: { $0.index == index })
        else { return }
        server.storage.floor = file
        // It may need other entries than the last snapshot.
        server.storage.gapsUnfilledAt = nil
        announce(file, of: server)
        respond(.done, to: server.snapshotWaiters.take { $0.awaited <= index })
        if file.liveCount == 0 { replaceUnflushedOffers(of: server) }
        releaseCovered(of: server)
    }

    /// Releases what the newest snapshot covers and nobody reads: entries, segments and older snapshots.
    func releaseCovered(of server: HostedServer) {
        compactLog(of: server)
        releaseMemory(of: server)
        removeObsoleteSnapshots(of: server)
        flushLiveEntries(of: server)
        server.storage.wantsCompaction = true
        compactIfDue(server)
        releaseLogFiles()
    }

    // MARK: The log

    /// Compacts the log up to its tail, except for what readers need.
    func compactLog(of server: HostedServer) {
        var end = lastUnneededIndex(of: server)
        if let unheld = lastUnheldIndex(of: server), unheld < end {
            end = unheld
            trackHold(of: server)
        }
        guard end > server.core.logTerms.baseIndex else { return }
        server.isPlain = false
        step(server, .compacted(through: end))
    }

    /// The last entry before the tail. That is kept though the snapshot covers it: a follower that is slightly behind
    /// should not need a snapshot.
    func lastUnneededIndex(of server: HostedServer) -> LogIndex {
        guard let floor = server.storage.floor?.index else { return .zero }
        // On a tight disk, a snapshot must free about as much as it takes, or the next one would not fit.
        let bytes = min(configuration.logTailBytes, room.capacity.isDiskTight ? room.capacity.diskReserve / 16 : .max)
        let short = server.storage.segments.start(ofBytes: bytes, through: floor)
        let behind = LogIndex(floor.rawValue - min(UInt64(server.storagePolicy.logTail), floor.rawValue))
        return max(behind, short.previous, tailStart(of: server, through: floor), min(server.storage.tailLimit, floor))
    }

    /// The index after which the tail must begin, so that little of it is only in memory.
    private func tailStart(of server: HostedServer, through last: LogIndex) -> LogIndex {
        let start = server.table.start(ofBytes: configuration.memoryTailBytes, through: last).previous
        return start > server.storage.flushed ? start : .zero
    }

    /// Releases the entries, segments and snapshots that were kept for transfers, because the last one has ended.
    func releaseSentSnapshots(by server: HostedServer) {
        server.storage.mustReleaseSent = false
        releaseCovered(of: server)
    }

    // MARK: Snapshots

    func removeObsoleteSnapshots(of server: HostedServer) {
        let inUse = server.storage.filesInUse
        let obsolete = server.storage.snapshots.obsolete(keeping: inUse)
            .filter {
                file in
                // The log begins behind this one until the record of a newer one is durable.
                file != server.storage.floor
                    && (file.kind == .checkpoint || file.index < server.storage.floor?.index ?? .zero)
            }
        guard !obsolete.isEmpty else { return }
        server.storage.snapshots.remove(obsolete)
        start(.removeSnapshots(obsolete), of: server.uid, .removeFiles(UnneededFiles(snapshots: obsolete)))
    }

    // MARK: Full disks

    /// Some file systems need room to remove a file. So that is tried again while the disk is full.
    func couldNotRemove(_ files: UnneededFiles, _ error: StorageError, of server: HostedServer) {
        guard error.cause?.isOutOfSpace == true else { return endNode(because: error) }
        var all = server.storage.unremoved ?? UnneededFiles()
        all.segments += files.segments
        // A server that is restarted may write a checkpoint of the same name again.
        all.snapshots += files.snapshots.filter { $0.kind == .snapshot }
        server.storage.unremoved = all
        retryWritesAt = now + .seconds(1)
    }

    /// Tries again to remove the files of a server that could not be removed.
    func retryRemoval(of server: HostedServer) {
        guard let files = server.storage.unremoved else { return }
        server.storage.unremoved = nil
        if !files.segments.isEmpty {
            start(
                .removeSegments(files.segments), of: server.uid, .removeFiles(UnneededFiles(segments: files.segments)))
        }
        if !files.snapshots.isEmpty {
            start(
                .removeSnapshots(files.snapshots), of: server.uid,
                .removeFiles(UnneededFiles(snapshots: files.snapshots)))
        }
    }
}

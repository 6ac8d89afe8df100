import DequeModule
import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Flushes log entries from memory to segment files.
///
/// A member with many entries in a WAL file is flushed as soon as that file is full, unless the member will soon take a
/// snapshot. In that case the member waits for the snapshot, and then writes only the entries that the snapshot refers
/// to.
extension LogStore {
    // MARK: When to flush

    /// Flushes a member's entries through its last entry in a closed WAL file, which `share` describes. Does nothing if
    /// the member has too few entries in memory for a segment, or will take a snapshot soon.
    func flushIfLarge(_ share: WALFileContents.Share, of server: Server) {
        guard server.log.table.byteCount >= settings.flushBytes, !isSnapshotNear(server, writing: share.bytes) else {
            return
        }
        flush(server, through: share.last)
    }

    /// Starts a flush that had to wait for another job.
    func startWaitingFlush(of server: Server) {
        let log = server.log
        let awaited = log.outgoing.membersWithoutOffer.compactMap { log.outgoing[$0]?.file ?? log.floor }
        if let last = awaited.map(\.index).max() { flush(server, through: last) }
        if let share = closedFiles.shares(of: log.uid).last?.share { flushIfLarge(share, of: server) }
    }

    /// Whether a member is expected to take its next snapshot before its unflushed entries retain too many WAL files.
    ///
    /// - Parameter bytes: The number of bytes that the member is expected to write to each WAL file.
    func isSnapshotNear(_ server: Server, writing bytes: Int) -> Bool {
        guard let distance = host.machineStatus(of: server).bytesToSnapshot, !host.disk.isWALAtLimit else {
            return false
        }
        // Do not count older files that only other members need, because those files can be released without flushing
        // this member.
        let waiting = closedFiles.files.drop { file in
            file.share(of: server.log.uid).map { isReleasable($0, in: file.sequence) } ?? true
        }
        let filesToCome = max(0, settings.logFilesBehind - waiting.count)
        let (expected, overflows) = bytes.multipliedReportingOverflow(by: filesToCome)
        return overflows || distance <= expected
    }

    /// Flushes the live entries of a new snapshot, which are the entries that its state still refers to. All entries up
    /// to the snapshot's index can then be removed from memory. A member with few entries in memory is flushed only
    /// while it is reclaiming disk space.
    func flushLiveEntries(of server: Server) {
        let log = server.log
        guard let floor = log.floor, floor.liveCount > 0 else { return }
        let isWaitedFor = closedFiles.shares(of: log.uid).contains { !isReleasable($0.share, in: $0.file) }
        let enough = isWaitedFor ? settings.flushBytes : log.policy.snapshotBytes / 4
        guard log.table.byteCount >= enough || log.flushed < log.reclaiming.tailLimit else { return }
        flush(server, through: host.position(of: server).base)
    }

    // MARK: The flush

    /// Starts writing a member's durable entries through `index` to segments. Does nothing while another job is
    /// changing the segments, or while a snapshot is being received.
    package func flush(_ server: Server, through index: LogIndex) {
        let (log, position) = (server.log, host.position(of: server))
        guard log.acceptsNewSegments, !position.isDeleted else { return }
        let first = max(log.flushed.next, log.table.firstIndex)
        // Never flush the entry that deletes the cluster, because recovery looks for that entry in the WAL.
        let last = min(index, position.durable, log.table.lastIndex, position.clusterEnd?.previous ?? index)
        guard first <= last, log.table.contains(first) else { return }
        var order = FlushOrder([], number: log.reserveSegmentNumbers(), salt: host.nextRandom())
        var next = first
        if first <= position.base, let snapshot = snapshotForThinning(log) {
            let end = min(last, position.base)
            order.thinned = log.table.regions(from: first, through: end)
            order.snapshot = snapshot
            next = end.next
        }
        if next <= last { order.regions = log.table.regions(from: next, through: last) }
        order.isSeldomRead = isSeldomRead(order.regions, of: server)
        log.work.begin(.flush, reading: order.snapshot)
        start(.flush(order), of: server, .flush(order, through: last))
    }

    /// Whether entries should bypass the page cache, because the state machine needs few of them.
    private func isSeldomRead(_ regions: [MemoryTable.Region], of server: Server) -> Bool {
        host.liveData(of: server).bytes < regions.reduce(0) { $0 + $1.bytes.readableBytes } / 8
    }

    /// Returns the snapshot that determines which compacted entries a flush may omit. Returns `nil` if the flush must
    /// write all entries, because an older snapshot or a snapshot transfer may need them.
    private func snapshotForThinning(_ log: ServerLog) -> SnapshotFile? {
        guard let floor = log.floor, !log.isTransferring, log.snapshots.snapshots.first == floor else { return nil }
        return floor
    }

    /// Records the segments that a flush has written, and releases the flushed entries from memory.
    ///
    /// - Parameter snapshotError: The error, if any, that prevented the flush from reading the snapshot. The flush then
    ///   wrote all entries instead of only those that the snapshot refers to.
    func flushSucceeded(_ segments: [Segment], through last: LogIndex, snapshotError: StorageError?, for server: Server)
    {
        if let snapshotError {
            host.report(.readFailed(reason: snapshotError.message), of: server)
            repair(server, after: snapshotError)
        }
        server.log.addFlushed(segments, through: last)
        server.log.work.end(.flush)
        host.releaseMemory(of: server)
        host.report(.flushed(segments: segments.count), of: server)
        offerFlushedSnapshots(of: server)
    }

    func flushFailed(_ error: StorageError, for server: Server) {
        server.log.work.end(.flush)
        guard error.isOutOfSpace else { return host.endNode(because: error) }
        retries.writeFailed(at: now)
        freeDiskSpaceForOffers(of: server.log)
    }
}

import DequeModule
import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Flushes servers: writes their entries from memory into segments.
///
/// A server with many entries in a log file is flushed as soon as the file is full, unless its next snapshot is near.
/// Then the server waits for the snapshot and writes only the entries that this needs: few, where keys are overwritten
/// often.
extension Kernel {
    // MARK: When

    /// Flushes the servers that have many entries in a log file.
    func flushLargeShares(of file: WALFileContents) {
        for share in file.shares {
            guard let server = hosted(share.server), wantsFlush(server, writing: share.bytes) else { continue }
            startFlush(of: server, through: share.last)
        }
    }

    /// Whether a server has enough entries in memory for a segment, and takes no snapshot soon.
    ///
    /// - Parameter bytes: what it wrote into the last log file.
    private func wantsFlush(_ server: HostedServer, writing bytes: Int) -> Bool {
        server.table.byteCount >= configuration.flushBytes && !isSnapshotNear(server, writing: bytes)
    }

    /// Starts a flush that had to wait for another job.
    func startWaitingFlush(of server: HostedServer) {
        let awaited = server.storage.outgoing.values.filter { $0.awaitsFlush || $0.file == nil }
        if let last = awaited.compactMap({ ($0.file ?? server.storage.floor)?.index }).max() {
            startFlush(of: server, through: last)
        }
        guard let share = closedFiles.shares(of: server.uid).last?.share, wantsFlush(server, writing: share.bytes)
        else { return }
        startFlush(of: server, through: share.last)
    }

    /// Whether a server takes its next snapshot before too many log files wait for it.
    ///
    /// - Parameter bytes: what it is expected to write into each log file.
    func isSnapshotNear(_ server: HostedServer, writing bytes: Int) -> Bool {
        let storage = server.storage
        guard server.hasMachine, storage.canSnapshot, !storage.snapshotRetry.waitsForDiskSpace, server.failure == nil,
            server.ending == nil, !walStatus.limitReached
        else { return false }
        // Older files that only others need, such as a quiet catalogue, are emptied without a flush of this server.
        let waiting = closedFiles.files.drop { file in
            file.share(of: server.uid).map { isReleasable($0, in: file.sequence) } ?? true
        }
        let filesToCome = max(0, configuration.logFilesBehind - waiting.count)
        let (room, isMore) = bytes.multipliedReportingOverflow(by: filesToCome)
        return isMore || bytesToSnapshot(of: server) <= room
    }

    /// Flushes the entries in memory that a new snapshot needs, so that the others can be released. Only if a log file
    /// waits for the server, if it has many bytes in memory, or if it reclaims these entries.
    func flushLiveEntries(of server: HostedServer) {
        guard let floor = server.storage.floor, floor.liveCount > 0 else { return }
        let isWaitedFor = closedFiles.shares(of: server.uid).contains { !isReleasable($0.share, in: $0.file) }
        let enough = isWaitedFor ? configuration.flushBytes : server.storagePolicy.snapshotBytes / 4
        guard server.table.byteCount >= enough || server.storage.flushed < server.storage.tailLimit else { return }
        startFlush(of: server, through: server.core.logTerms.baseIndex)
    }

    /// Retries writes that failed because the disk was full, and failed compactions.
    func retryWrites() {
        if let time = retryCompactionsAt, time <= now {
            retryCompactionsAt = nil
            for server in servers {
                resumeCompaction(of: server)
                removeUnneededFiles(of: server)
            }
        }
        guard let time = retryWritesAt, time <= now else { return }
        retryWritesAt = nil
        repeatLastFlushes()
        for server in servers {
            if server.storage.snapshotRetry.waitsForDiskSpace {
                server.storage.snapshotRetry.endPause()
                markDirty(server)
            }
            retryRemoval(of: server)
            removeUnneededFiles(of: server)
            startWaitingFlush(of: server)
        }
        for file in closedFiles.files {
            for share in file.shares where !isReleasable(share, in: file.sequence) {
                if let server = hosted(share.server) { startFlush(of: server, through: share.last) }
            }
        }
    }

    /// Frees disk space. What is removed may have waited for a flush that failed, or the node was restarted before.
    private func removeUnneededFiles(of server: HostedServer) {
        if server.storage.snapshots.snapshots.count > 1 { removeObsoleteSnapshots(of: server) }
        compactIfDue(server)
    }

    // MARK: How

    /// Starts to write the durable entries of a server, through an index, into segments. Does nothing while another job
    /// changes the segments, or a snapshot is being received.
    func startFlush(of server: HostedServer, through index: LogIndex) {
        // A segment that is written now would count as newer than those of an incoming snapshot, and hide them.
        guard !server.storage.isWritingSegments, server.storage.incoming == nil, !server.isDeleted else { return }
        let first = max(server.storage.flushed.next, server.table.firstIndex)
        // The core of a stopped server counts all entries as durable, and some may not be. The log may wait for this
        // flush.
        let durable = stopped.pendingWrites[server.uid]?.entries?.durable ?? server.core.durableIndex
        let last = min(index, durable, lastToFlush(of: server))
        guard first <= last, server.table.contains(first) else { return }
        server.storage.isWritingSegments = true
        server.storage.truncatedFrom = nil
        var order = FlushOrder([], number: reserveSegmentNumbers(of: server), salt: random.next())
        var next = first
        if let snapshot = snapshotForThinning(server) {
            let end = min(last, server.core.logTerms.baseIndex)
            if first <= end {
                order.thinned = server.table.regions(from: first, through: end)
                order.snapshot = snapshot
                server.storage.compactingBy = snapshot
                next = end.next
            }
        }
        if next <= last { order.regions = server.table.regions(from: next, through: last) }
        order.isSeldomRead = isSeldomRead(order.regions, of: server)
        start(.flush(order), of: server.uid, .flush(order, through: last))
    }

    /// Whether entries are not worth the time that the page cache costs: the machine needs few of them, or they are so
    /// long that a read from the disk costs little more.
    private func isSeldomRead(_ regions: [MemoryTable.Region], of server: HostedServer) -> Bool {
        let (count, bytes) = regions.reduce((0, 0)) { ($0.0 + $1.count, $0.1 + $1.bytes.readableBytes) }
        return server.liveBytes < bytes / 8 || bytes / max(count, 1) >= 256 << 10
    }

    /// The snapshot that decides which of the compacted entries are needed. `nil` if more of them may be needed,
    /// because there is an older snapshot, or one is being transferred.
    private func snapshotForThinning(_ server: HostedServer) -> SnapshotFile? {
        guard let floor = server.storage.floor, !server.storage.isTransferring,
            server.storage.snapshots.snapshots.first == floor
        else { return nil }
        return floor
    }

    /// Reserves numbers for the segments of one job.
    ///
    /// - Returns: the first of them.
    func reserveSegmentNumbers(of server: HostedServer) -> UInt64 {
        let number = server.storage.segments.nextNumber
        server.storage.segments.reserve(through: number + Self.numbersPerJob)
        return number
    }

    /// More segments than any job writes.
    private static let numbersPerJob: UInt64 = 1 << 20

    func flushed(_ segments: [Segment], through last: LogIndex, for server: HostedServer) {
        segmentJobEnded(of: server)
        server.counters.segmentsWritten += UInt64(segments.count)
        for segment in segments {
            _ = server.storage.segments.add(segment, truncatedFrom: server.storage.truncatedFrom)
        }
        let end = min(last, server.storage.truncatedFrom?.previous ?? last)
        server.storage.flushed = max(server.storage.flushed, end)
        releaseMemory(of: server)
        requestHeldBackEntries(of: server)
        offerFlushedSnapshots(of: server)
    }

    // MARK: Members that were left behind

    /// A flush of a server has ended that takes part in nothing any more. If its cluster has left it behind, its log
    /// files stay until a flush has succeeded.
    func lastFlushEnded(
        _ order: FlushOrder, of uid: ServerUID, _ result: Result<StorageOutcome.Value, StorageError>
    ) {
        guard closedFiles.isHeld(for: uid) else { return }
        if case .failure(let error) = result, lost[uid] != nil {
            guard error.cause?.isOutOfSpace == true else { return endNode(because: error) }
            closedFiles.flushFailed(order, of: uid)
            retryWritesAt = now + .seconds(1)
            return
        }
        closedFiles.endHold(for: uid)
        // It may have been deleted meanwhile.
        if lost[uid] != nil { output.records.append(.serverLost(uid)) }
        releaseLogFiles()
    }

    private func repeatLastFlushes() {
        for (uid, var order) in closedFiles.takeFailedFlushes() {
            // It may have been deleted meanwhile.
            guard lost[uid] != nil else {
                closedFiles.endHold(for: uid)
                continue
            }
            // The numbers of a failed job must not be used again.
            order.number += Self.numbersPerJob
            start(.flush(order), of: uid, .flush(order, through: .zero))
        }
    }

    // MARK: Memory

    /// Releases the entries in memory that are applied and in segments, or that nothing needs.
    func releaseMemory(of server: HostedServer) {
        let settled = min(server.storage.flushed, server.releasableIndex)
        let before = server.table.byteCount
        server.table.release(through: max(settled, lastUnneededEntry(of: server)))
        memoryBytes -= before - server.table.byteCount
    }

    /// Whether some entries in memory can be released, now or once they are applied.
    func hasEntriesToRelease(_ server: HostedServer) -> Bool {
        max(server.storage.flushed, lastUnneededEntry(of: server)) >= server.table.firstIndex
    }

    /// The entries through this index need not be flushed, since a snapshot replaces them.
    private func lastUnneededEntry(of server: HostedServer) -> LogIndex {
        let isReplaced = server.storage.floor?.liveCount == 0 && !server.storage.hasUnwrittenTruncation
        return isReplaced ? server.core.logTerms.baseIndex : .zero
    }
}

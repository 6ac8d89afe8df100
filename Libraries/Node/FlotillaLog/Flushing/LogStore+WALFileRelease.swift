import DequeModule
import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Releases full WAL files, oldest first. A file can be released once no member needs its entries in that file.
///
/// Most entries are flushed to segments. However, creating a segment for a few entries costs as much as creating a
/// segment for thousands, so members with few entries are not flushed. Their entries are *carried* instead, that is,
/// appended to the WAL again.
extension LogStore {
    /// Registers newly closed WAL files, and starts moving entries out of them. Called when the WAL has filled a file,
    /// and when recovery has found full files.
    package func logFilesClosed(_ files: [WALFileContents]) {
        let files = files.map(withoutTruncatedEntries)
        do {
            for file in files { try closedFiles.append(file) }
        } catch {
            return host.endNode(because: error)
        }
        for share in files.lazy.flatMap(\.shares) {
            if let server = host.server(share.server) { flushIfLarge(share, of: server) }
        }
        if let newest = files.last {
            flushInTurns(newest)
            carrySmallShares(of: newest)
        }
        enforceLogFileLimit()
    }

    /// Moves all entries out of the oldest closed WAL file if there are too many closed files or the WAL has reached
    /// its size limit, and releases the files that are no longer needed.
    package func enforceLogFileLimit() {
        emptyOldestFile()
        releaseLogFiles()
    }

    /// Releases the oldest WAL files that no member needs any longer.
    package func releaseLogFiles() {
        guard let oldest = closedFiles.removeReleasable(isReleasable) else { return }
        host.append(.filesReleased(oldest: oldest))
    }

    /// Whether the member that owns `share` no longer needs its entries in the WAL file with this sequence number.
    func isReleasable(_ share: WALFileContents.Share, in sequence: UInt64) -> Bool {
        guard let server = host.server(share.server) else {
            return host.quarantinedServer(share.server)?.mayComeBack != true
        }
        return server.log.carriedThrough >= sequence
            || server.log.covered >= min(share.last, host.position(of: server).last)
    }

    /// Returns the summary of a WAL file without the entries that members have since truncated.
    /// `ClosedLogFiles.truncate` misses such entries if recovery read the file, or if the WAL was closing the file
    /// during the truncation.
    private func withoutTruncatedEntries(_ file: WALFileContents) -> WALFileContents {
        var file = file
        for (place, share) in file.shares.enumerated() {
            guard let server = host.server(share.server) else { continue }
            file.shares[place].last = min(share.last, host.position(of: server).last)
        }
        return file
    }

    // MARK: Nodes with many members

    /// The number of closed WAL files that may be retained in addition to `logFilesBehind` when many members are
    /// writing. The extra files let each member be flushed less often, which matters because creating the file is most
    /// of the cost of a small segment.
    private var extraLogFiles: Int {
        min(settings.extraLogFiles, closedFiles.writers / settings.serversPerExtraLogFile)
    }

    /// On a node with many members, flushes a different subset of the members each time a WAL file is closed, so that
    /// every member is flushed before the file must be released. Recently flushed members are skipped.
    ///
    /// Flushing all members at the same time would need twice the memory, and would load the disk in bursts.
    private func flushInTurns(_ file: WALFileContents) {
        guard extraLogFiles > 0, retries.writes == nil else { return }
        let period = settings.logFilesBehind + extraLogFiles
        for share in file.shares {
            guard let server = host.server(share.server),
                host.position(of: server).slot % period == Int(file.sequence % UInt64(period)),
                server.log.table.byteCount > max(settings.carryBytes, share.bytes * period / 3),
                !isSnapshotNear(server, writing: share.bytes)
            else { continue }
            flush(server, through: share.last)
        }
    }

    // MARK: The oldest file

    private var mustEmptyOldestFile: Bool {
        closedFiles.count > settings.logFilesBehind + extraLogFiles || host.disk.isWALAtLimit
    }

    private func emptyOldestFile() {
        guard mustEmptyOldestFile, let oldest = closedFiles.files.first else { return }
        closedFiles.beginEmptyingOldest()
        var budget = settings.carriedBytesPerFile
        for share in oldest.shares { moveEntries(of: share, outOf: oldest.sequence, budget: &budget) }
    }

    /// Continues moving entries out of the oldest WAL file after one of a member's jobs has finished.
    ///
    /// Only that member is checked, unless a different file has become the oldest. Checking all members after every job
    /// would be too slow with thousands of members and flushes.
    func continueEmptyingOldestFile(with server: Server) {
        guard mustEmptyOldestFile, let oldest = closedFiles.files.first else { return }
        guard closedFiles.isEmptyingOldest else { return emptyOldestFile() }
        guard let share = oldest.share(of: server.log.uid) else { return }
        var budget = settings.carriedBytesPerFile
        moveEntries(of: share, outOf: oldest.sequence, budget: &budget)
    }

    /// Moves a member's entries out of a WAL file. Appends the entries to the WAL again if they are few or cannot be
    /// flushed, and otherwise flushes them to segments.
    private func moveEntries(of share: WALFileContents.Share, outOf sequence: UInt64, budget: inout Int) {
        guard !isReleasable(share, in: sequence), let server = host.server(share.server),
            let newest = closedFiles.files.last?.sequence
        else { return }
        let bytes = server.log.table.byteCount
        let isAtClusterEnd = host.position(of: server).clusterEnd.map { server.log.flushed.next >= $0 } ?? false
        if hasFewEntries(server.log) && bytes <= budget || isAtClusterEnd, canCarryEntries(of: server) {
            budget -= bytes
            carryEntries(of: server, outOfFilesThrough: newest)
        } else {
            flush(server, through: closedFiles.shares(of: share.server).map(\.share.last).max() ?? share.last)
        }
    }

    // MARK: Appending entries to the WAL again

    /// Appends the entries of members with very little data to the WAL again as soon as their file is closed, if that
    /// adds at most 1% to a WAL file. Otherwise a rarely written cluster, such as the catalogue, would keep the maximum
    /// number of WAL files on disk.
    private func carrySmallShares(of file: WALFileContents) {
        let small = file.shares.filter { $0.bytes <= settings.carryBytes && !isReleasable($0, in: file.sequence) }
            .compactMap { host.server($0.server) }.filter { hasFewEntries($0.log) && canCarryEntries(of: $0) }
        let budget = min(file.shares.reduce(0) { $0 + $1.bytes } / 100, settings.carriedBytesPerFile)
        guard small.reduce(0, { $0 + $1.log.table.byteCount }) <= budget else { return }
        for server in small { carryEntries(of: server, outOfFilesThrough: file.sequence) }
    }

    /// Whether the log has so few entries in memory that appending them to the WAL again is better than flushing them.
    /// Always `false` if existing segments contain truncated entries, because only a flush can supersede those entries.
    private func hasFewEntries(_ log: ServerLog) -> Bool {
        log.table.byteCount <= settings.carryBytes && !log.hasUnwrittenTruncation
    }

    /// Whether the member's entries can be appended to the WAL again. Every entry that is in neither a segment nor a
    /// snapshot must be in memory.
    private func canCarryEntries(of server: Server) -> Bool {
        server.log.table.firstIndex <= max(server.log.flushed, host.position(of: server).base).next
    }

    private func carryEntries(of server: Server, outOfFilesThrough sequence: UInt64) {
        host.sealBatch(of: server)
        let (log, position) = (server.log, host.position(of: server))
        log.markCarried(through: sequence)
        let first = max(log.flushed.next, log.table.firstIndex)
        for region in log.table.regions(from: first, through: log.table.lastIndex) {
            guard let term = position.terms.term(at: region.last) ?? term(at: region.last, in: log.table) else {
                continue
            }
            let record = EntriesRecord(
                uid: log.uid, epoch: position.epoch, first: region.first, count: region.count, lastTerm: term,
                bytes: region.bytes)
            host.append(.entries(record))
        }
    }

    private func term(at index: LogIndex, in table: MemoryTable) -> Term? {
        table.entry(at: index)?.withUnsafeReadableBytes { bytes in
            bytes.baseAddress.flatMap { EntryHeader.loadTrusted(from: $0) }?.term
        }
    }
}

import DequeModule
import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Releases the full files of the write-ahead log, oldest first. A file can go once no server needs its entries in it.
///
/// Most entries are moved into segments. But a segment for a few entries costs as much as one for thousands, so servers
/// with few entries are not flushed at once. When too many files wait for them, the entries of the smallest servers are
/// written into the log again, and only the other servers are flushed.
extension Kernel {
    /// The log has filled files, or recovery has found them.
    func logFilesClosed(_ files: [WALFileContents]) {
        let files = files.map(withoutTruncatedEntries)
        for file in files { closedFiles.append(file) }
        for file in files { flushLargeShares(of: file) }
        if let newest = files.last {
            flushInTurns(newest)
            rewriteSmallShares(of: newest)
        }
        emptyOldestFile()
        releaseLogFiles()
    }

    /// The log has no room for another file. Commands are refused until the oldest is released.
    func logLimitReached() {
        emptyOldestFile()
        releaseLogFiles()
    }

    /// Writes the entries of the smallest servers into the log again at once, if that adds at most 1 % to a file.
    /// Otherwise a quiet cluster, such as the catalogue, would keep as many files on disk as may wait.
    private func rewriteSmallShares(of file: WALFileContents) {
        let small = file.shares.filter { $0.bytes <= configuration.carryBytes && !isReleasable($0, in: file.sequence) }
            .compactMap { hosted($0.server) }.filter { hasFewEntries($0) && canRewriteInLog($0) }
        let budget = min(file.shares.reduce(0) { $0 + $1.bytes } / 100, configuration.carriedBytesPerFile)
        guard small.reduce(0, { $0 + $1.table.byteCount }) <= budget else { return }
        for server in small { rewriteInLog(server, through: file.sequence) }
    }

    // MARK: Many servers

    /// How many files wait beyond `logFilesBehind`. Most of the cost of a small segment is its file, so many servers that
    /// share the log are flushed less often.
    private var extraLogFiles: Int {
        min(configuration.extraLogFiles, closedFiles.writers / configuration.serversPerExtraLogFile)
    }

    /// Flushes some of many servers for each full file, so that each has had its turn before the file must go. Flushing
    /// all at once would need twice the memory, and the disk in bursts. A server that was flushed a short while ago misses its turn.
    private func flushInTurns(_ file: WALFileContents) {
        guard extraLogFiles > 0, retryWritesAt == nil else { return }
        let period = configuration.logFilesBehind + extraLogFiles
        for share in file.shares {
            guard let server = hosted(share.server), server.slot % period == Int(file.sequence % UInt64(period)),
                server.table.byteCount > max(configuration.carryBytes, share.bytes * period / 3),
                !isSnapshotNear(server, writing: share.bytes)
            else { continue }
            startFlush(of: server, through: share.last)
        }
    }

    // MARK: The oldest file

    /// Whether the oldest file must be emptied, because too many wait or there is no room for another.
    private var mustEmptyOldestFile: Bool {
        closedFiles.count > configuration.logFilesBehind + extraLogFiles || walStatus.limitReached
    }

    /// Empties the oldest file if too many wait.
    func emptyOldestFile() {
        guard mustEmptyOldestFile, let oldest = closedFiles.files.first else { return }
        closedFiles.beginEmptyingOldest()
        var budget = configuration.carriedBytesPerFile
        for share in oldest.shares { moveEntries(of: share, outOf: oldest.sequence, budget: &budget) }
    }

    /// Continues after the flush of a server, which may still have entries in the oldest file. The other servers are
    /// only checked if another file has become the oldest: there may be thousands of servers, and as many flushes.
    func emptyOldestFile(after server: HostedServer) {
        guard mustEmptyOldestFile, let oldest = closedFiles.files.first else { return }
        guard closedFiles.isEmptyingOldest else { return emptyOldestFile() }
        guard let share = oldest.share(of: server.uid) else { return }
        var budget = configuration.carriedBytesPerFile
        moveEntries(of: share, outOf: oldest.sequence, budget: &budget)
    }

    /// Moves the entries of a server out of a file: they are written into the log again if they are few, or else
    /// flushed.
    private func moveEntries(of share: WALFileContents.Share, outOf sequence: UInt64, budget: inout Int) {
        guard !isReleasable(share, in: sequence), let server = hosted(share.server),
            let newest = closedFiles.files.last?.sequence
        else { return }
        let bytes = server.table.byteCount
        if hasFewEntries(server) && bytes <= budget || hasOnlyEndToFlush(server), canRewriteInLog(server) {
            budget -= bytes
            rewriteInLog(server, through: newest)
        } else {
            startFlush(
                of: server, through: closedFiles.shares(of: share.server).map(\.share.last).max() ?? share.last)
        }
    }

    /// Whether the entries of a server are better written into the log again than flushed.
    private func hasFewEntries(_ server: HostedServer) -> Bool {
        server.table.byteCount <= configuration.carryBytes && !server.storage.hasUnwrittenTruncation
    }

    /// Whether memory has all entries of a server that are in neither a segment nor a snapshot.
    private func canRewriteInLog(_ server: HostedServer) -> Bool {
        server.table.firstIndex <= max(server.storage.flushed, server.core.logTerms.baseIndex).next
    }

    /// Writes all entries of a server that are only in the log into the log again.
    private func rewriteInLog(_ server: HostedServer, through sequence: UInt64) {
        seal(server)
        server.storage.rewrittenThrough = sequence
        let first = max(server.storage.flushed.next, server.table.firstIndex)
        for region in server.table.regions(from: first, through: server.table.lastIndex) {
            guard let term = server.core.logTerms.term(at: region.last) ?? termInTable(of: server, at: region.last)
            else { continue }
            output.records.append(
                .entries(
                    EntriesRecord(
                        uid: server.uid, epoch: server.core.logEpoch, first: region.first, count: region.count,
                        lastTerm: term, bytes: region.bytes)))
        }
    }

    private func termInTable(of server: HostedServer, at index: LogIndex) -> Term? {
        server.table.entry(at: index)?.withUnsafeReadableBytes { bytes in
            bytes.baseAddress.flatMap { EntryHeader.loadTrusted(from: $0) }?.term
        }
    }

    // MARK: Release

    /// Releases the oldest files that no server needs.
    func releaseLogFiles() {
        guard let oldest = closedFiles.takeReleased(isReleasable: isReleasable) else { return }
        output.records.append(.filesReleased(oldest: oldest))
    }

    /// Removes truncated entries from the shares of a file that `ClosedLogFiles.truncate` has not seen: recovery has read the
    /// file, or the log was closing it during the truncation.
    private func withoutTruncatedEntries(_ file: WALFileContents) -> WALFileContents {
        var file = file
        for (place, share) in file.shares.enumerated() {
            guard let last = hosted(share.server)?.core.lastIndex, last < share.last else { continue }
            file.shares[place].last = last
        }
        return file
    }

    /// Whether a server does not need its entries in a file.
    func isReleasable(_ share: WALFileContents.Share, in sequence: UInt64) -> Bool {
        guard let server = hosted(share.server) else { return lost[share.server]?.mayComeBack != true }
        return server.storage.rewrittenThrough >= sequence
            || server.storage.covered >= min(share.last, server.core.lastIndex)
    }
}

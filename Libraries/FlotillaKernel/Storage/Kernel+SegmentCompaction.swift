import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Starts the jobs that delete or rewrite segments which a snapshot covers, and takes their results.
extension Kernel {
    func compactIfDue(_ server: HostedServer) {
        guard server.storage.wantsCompaction, !server.storage.isWritingSegments, let floor = server.storage.floor,
            !server.storage.segments.segments.isEmpty
        else { return }
        server.storage.wantsCompaction = false
        server.storage.isWritingSegments = true
        server.storage.truncatedFrom = nil
        server.storage.minorCompactions += 1
        // The receiver of a snapshot also needs its live entries, until the transfer ends. Those of the newest snapshot stay
        // in any case, and the flush that a transfer waits for may need the room.
        let isHeld =
            server.storage.outgoing.contains { uid, transfer in
                !(transfer.awaitsFlush && transfer.file == floor)
                    && (!server.storage.stuckReceivers.contains(uid) || transfer.hasJustBegun(at: now))
            }
            || server.storage.archiveReads.values.contains { $0.file?.liveCount ?? 0 > 0 }
        // If a major compaction is due and has to wait for the transfer, the next one is major.
        let isMajor = !isHeld && server.storage.minorCompactions >= configuration.minorCompactions
        if isMajor { server.storage.minorCompactions = 0 }
        let order = CompactionOrder(
            snapshot: floor, segments: server.storage.segments,
            through: isHeld ? .zero : min(floor.index, server.core.logTerms.baseIndex), isMajor: isMajor,
            salt: random.next())
        server.storage.compactingBy = floor
        // The job numbers new segments itself, from the next number of the set that it gets.
        _ = reserveSegmentNumbers(of: server)
        start(.compact(order), of: server.uid, .compact)
    }

    /// A compaction has ended. The set of segments changes now, before the files are deleted: a read that finds its
    /// segment deleted looks the entry up again.
    func compacted(_ outcome: CompactionOutcome, for server: HostedServer) {
        for segment in outcome.written { _ = server.storage.segments.add(segment) }
        server.storage.segments.remove(numbers: outcome.needless)
        server.counters.segmentsRemoved += UInt64(outcome.needless.count)
        server.counters.segmentsRewritten += UInt64(outcome.written.count)
        if let failure = outcome.failure { couldNotCompact(failure, for: server) }
        if outcome.isUnfinished { continueCompactionLater(of: server) }
        guard !outcome.needless.isEmpty else { return compactionEnded(of: server) }
        start(.removeSegments(outcome.needless), of: server.uid, .removeSegments(outcome.needless))
    }

    /// A compaction has rewritten as much as one may. The next one continues after a moment, so that flushes can start
    /// that have waited.
    private func continueCompactionLater(of server: HostedServer) {
        server.storage.minorCompactions = configuration.minorCompactions
        server.storage.wantsCompaction = true
        retryCompactionsAt = retryCompactionsAt ?? now + .milliseconds(200)
    }

    /// A compaction has failed for some segments. No data is lost, because the old segments stay. Damage in them is
    /// repaired.
    private func couldNotCompact(_ failure: StorageError, for server: HostedServer) {
        _ = repair(server, failure)
        guard let cause = failure.cause else { return }
        guard cause.isOutOfSpace || cause.isOfReading else { return endNode(because: failure) }
        // A major compaction, which has set the number to zero, is repeated as one: it frees most of the space.
        if cause.isOutOfSpace, server.storage.minorCompactions == 0 {
            server.storage.minorCompactions = configuration.minorCompactions
        }
        server.storage.wantsCompaction = true
        // Other writes may succeed meanwhile: a compaction also has to read.
        retryCompactionsAt = now + .seconds(1)
    }

    /// Starts the jobs that had to wait for the one that has changed the segments.
    func compactionEnded(of server: HostedServer) {
        server.storage.isWritingSegments = false
        server.storage.compactingBy = nil
        removeObsoleteSnapshots(of: server)
        installIfWhole(server)
        resumeRepair(server)
        startWaitingFlush(of: server)
        emptyOldestFile(after: server)
        // One may have become due meanwhile. If this one has failed, it is repeated later.
        if retryCompactionsAt == nil { compactIfDue(server) }
    }
}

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
        let isMajor =
            server.storage.minorCompactions >= configuration.minorCompactions
            && server.storage.compactionPauseEnd == nil
        var order = CompactionOrder(
            snapshot: floor, segments: server.storage.segments,
            through: min(floor.index, server.core.logTerms.baseIndex), isMajor: isMajor, salt: random.next())
        order.pinned = server.storage.pinnedFiles(at: now)
        order.suspect = server.storage.unreadCompactions?.segment
        if room.capacity.isDiskTight {
            order.isThorough = true
            order.maxBytes = min(order.maxBytes, max(1, room.capacity.diskReserve / 4))
        }
        // If it has to spare entries for readers, the next one is major too.
        let isWhole = order.pinned.isEmpty && !server.storage.isHoldingLog
        if isMajor, isWhole { server.storage.minorCompactions = 0 }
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
        if let failure = outcome.failure {
            couldNotCompact(failure, for: server)
        } else if server.storage.minorCompactions == 0 {
            server.storage.unreadCompactions = nil
        }
        // It has rewritten as much as one may. Flushes that have waited can start before it continues.
        if outcome.isUnfinished { repeatCompaction(of: server, after: .milliseconds(200)) }
        guard !outcome.needless.isEmpty else { return segmentJobEnded(of: server) }
        start(.removeSegments(outcome.needless), of: server.uid, .removeSegments(outcome.needless))
    }

    /// A compaction has failed for some segments. No data is lost, because the old segments stay. Damage in them is
    /// repaired.
    private func couldNotCompact(_ failure: StorageError, for server: HostedServer) {
        _ = repair(server, failure)
        if let cause = failure.cause {
            guard !cause.isOutOfSpace else {
                noteFullDisk(failure, for: server.uid)
                return repeatCompaction(of: server, after: .seconds(1))
            }
            guard cause.isOfReading else { return endNode(because: failure) }
        }
        server.counters.failedReads += 1
        output.events.append(.readFailed(server.creation.id, reason: "a compaction has failed: \(failure.message)"))
        // It backs off, up to about four minutes.
        let count = server.storage.unreadCompactions?.count ?? 0
        repeatCompaction(of: server, after: .seconds(1 << min(count, 8)))
        server.storage.unreadCompactions = (count + 1, failure.damagedSegment)
    }

    private func repeatCompaction(of server: HostedServer, after pause: Duration) {
        // A major compaction, which has set the number to zero, is repeated as one.
        if server.storage.minorCompactions == 0 { server.storage.minorCompactions = configuration.minorCompactions }
        server.storage.compactionPauseEnd = now + pause
        retryCompactions(at: now + pause)
    }

    /// Has `resumeCompaction` called for all servers at a time, or earlier.
    func retryCompactions(at time: Instant) { retryCompactionsAt = min(retryCompactionsAt ?? time, time) }

    /// Makes a compaction due if its pause has ended.
    func resumeCompaction(of server: HostedServer) {
        guard let end = server.storage.compactionPauseEnd else { return }
        guard end <= now else { return retryCompactions(at: end) }
        server.storage.compactionPauseEnd = nil
        server.storage.wantsCompaction = true
    }
}

import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Deletes or rewrites the segments that a snapshot covers.
extension LogStore {
    func compactSegmentsIfDue(of server: Server) {
        let log = server.log
        guard log.compaction.isDue, !log.work.isWritingSegments, let floor = log.floor, !log.segments.segments.isEmpty
        else { return }
        log.work.begin(.compaction, reading: floor)
        let pinned = log.pinnedFiles(at: now)
        let isMajor = log.compaction.begin(
            majorEvery: settings.minorCompactions, sparesEntries: !pinned.isEmpty || log.isHeldForReaders)
        var order = CompactionOrder(
            snapshot: floor, segments: log.segments, through: min(floor.index, host.position(of: server).base),
            isMajor: isMajor, salt: host.nextRandom())
        order.pinned = pinned
        order.suspect = log.compaction.suspectSegment
        if host.disk.isTight {
            order.isThorough = true
            order.maxBytes = min(order.maxBytes, max(1, host.disk.reserveBytes / 4))
        }
        // The job numbers its segments from the next number of the set in the order.
        _ = log.reserveSegmentNumbers()
        start(.compact(order), of: server, .compact)
    }

    /// The set of segments changes before the files are deleted. A read that finds its segment deleted can therefore
    /// look the entry up again.
    func compactionEnded(_ outcome: CompactionOutcome, for server: Server) {
        let log = server.log
        log.addCommitted(outcome.written)
        log.removeSegments(outcome.needless)
        host.report(.compacted(removed: outcome.needless.count, written: outcome.written.count), of: server)
        if let failure = outcome.failure {
            compactionFailed(failure, for: server)
        } else {
            log.compaction.recordSuccess()
        }
        // The job has reached its size limit. The pause lets waiting flushes start.
        if outcome.isUnfinished { repeatCompaction(of: log, after: .milliseconds(200)) }
        guard !outcome.needless.isEmpty else { return log.work.end(.compaction) }
        start(.removeSegments(outcome.needless), of: server, .removeSegments(outcome.needless, ending: .compaction))
    }

    /// No data is lost, because the old segments stay. A damaged segment is repaired.
    private func compactionFailed(_ failure: StorageError, for server: Server) {
        repair(server, after: failure)
        if failure.isOutOfSpace {
            host.report(.compactionLacksSpace(failure), of: server)
            return repeatCompaction(of: server.log, after: .seconds(1))
        }
        guard failure.cause?.isOfReading ?? true else { return host.endNode(because: failure) }
        host.report(.readFailed(reason: "a compaction has failed: \(failure.message)"), of: server)
        let pause = server.log.compaction.recordReadFailure(in: failure.damagedSegment)
        repeatCompaction(of: server.log, after: pause)
    }

    private func repeatCompaction(of log: ServerLog, after pause: Duration) {
        log.compaction.pause(until: now + pause)
        retries.scheduleCompactions(by: now + pause)
    }

    /// Makes a compaction due if its pause has ended.
    func resumeCompaction(of server: Server) {
        guard let end = server.log.compaction.pauseEnd else { return }
        if end <= now { server.log.compaction.resume() } else { retries.scheduleCompactions(by: end) }
    }
}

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
        // Reserve numbers for the job's new segments. The result is unused because the job takes its first number from
        // the copy of the segment set in `order`.
        _ = log.reserveSegmentNumbers()
        start(.compact(order), of: server, .compact)
    }

    /// Applies the result of a compaction, and starts deleting the obsolete segment files.
    ///
    /// The segment set is updated before the files are deleted, so a read that finds its file deleted can look up the
    /// entry's new location.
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
        // An unfinished compaction stopped at its size limit. Continue after a short pause, in which waiting flushes
        // can start.
        if outcome.isUnfinished { repeatCompaction(of: log, after: .milliseconds(200)) }
        guard !outcome.needless.isEmpty else { return log.work.end(.compaction) }
        start(.removeSegments(outcome.needless), of: server, .removeSegments(outcome.needless, ending: .compaction))
    }

    /// Handles a failed compaction. No data is lost, because the old segments still exist.
    ///
    /// Starts the repair of any corrupted file. Schedules a retry after a read error or a lack of disk space, and
    /// terminates the node after any other I/O error.
    private func compactionFailed(_ failure: StorageError, for server: Server) {
        repair(server, after: failure)
        if failure.isOutOfSpace {
            host.report(.compactionLacksSpace(failure), of: server)
            return repeatCompaction(of: server.log, after: .seconds(1))
        }
        guard failure.cause?.isOfReading ?? true else { return host.endNode(because: failure) }
        host.report(.readFailed(reason: "a compaction has failed: \(failure.message)"), of: server)
        let pause = server.log.compaction.recordReadFailure(in: failure.corruptedSegment)
        repeatCompaction(of: server.log, after: pause)
    }

    private func repeatCompaction(of log: ServerLog, after pause: Duration) {
        log.compaction.pause(until: now + pause)
        retries.scheduleCompactions(by: now + pause)
    }

    /// Requests a retry of the member's paused compaction if the pause is over, and otherwise schedules another check.
    func resumeCompaction(of server: Server) {
        guard let end = server.log.compaction.pauseEnd else { return }
        if end <= now { server.log.compaction.resume() } else { retries.scheduleCompactions(by: end) }
    }
}

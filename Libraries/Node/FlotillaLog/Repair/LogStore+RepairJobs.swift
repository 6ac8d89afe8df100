import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Starts and finishes the repair of segments.
///
/// Any member can supply the entries, not only the leader. Committed entries are the same on all members, and the
/// checksum and the index show that an entry is the right entry.
extension LogStore {
    // MARK: Examining

    /// Starts repairing the segment, or replacing the snapshot, that `error` reports as corrupted or unreadable.
    ///
    /// - Returns: `false` if the error refers to no file of this member, or if the file is a segment and the cluster
    ///   has no other member from which to fetch its entries.
    @discardableResult
    package func repair(_ server: Server, after error: StorageError) -> Bool {
        guard let name = corruptedFile(of: server.log, error) else { return false }
        guard let number = SegmentFormat.number(ofFile: name) else {
            return replaceSnapshot(named: name, of: server, after: error)
        }
        return repair(server, segment: number)
    }

    /// Starts to repair a segment, now or after the running job.
    ///
    /// - Returns: `false` if the cluster has no other member.
    @discardableResult
    package func repair(_ server: Server, segment: UInt64) -> Bool {
        startRepair(RepairTarget(segment: segment), of: server)
    }

    @discardableResult
    func startRepair(_ target: RepairTarget, of server: Server) -> Bool {
        let (log, position) = (server.log, host.position(of: server))
        guard !host.members(of: server).isEmpty else { return false }
        guard mayStartRepair(of: log) else {
            // Queue the repair, unless the same segment is already being repaired. Restarting that repair would lose
            // track of which members have been asked.
            if log.repair?.target?.segment != target.segment { log.repairBacklog.setWaiting(target) }
            return true
        }
        // Do not repair a segment with uncommitted entries, which may still be truncated. A retried read triggers the
        // repair again later.
        guard let slice = log.segments.slice(of: target.segment), slice.range.upperBound <= position.committed else {
            return true
        }
        host.report(.repairStarted(segment: target.segment), of: server)
        let order = RepairOrder(
            slice: slice, snapshot: log.floor, through: min(log.floorIndex, position.base),
            number: log.reserveSegmentNumbers(), salt: host.nextRandom())
        examine(.segment(order, isForGap: target.isForGap), with: .examine(order), of: server)
        return true
    }

    /// Starts fetching from other members the entries that the snapshot refers to but that no local segment contains.
    ///
    /// - Returns: `false` if there is no snapshot or no other member, or if a search for missing entries has failed
    ///   recently.
    package func fillGaps(of server: Server) -> Bool {
        let log = server.log
        guard !host.members(of: server).isEmpty, let snapshot = log.floor, log.repairBacklog.allowsGapSearch(at: now)
        else { return false }
        // If a repair cannot start now, do nothing. The next read of a missing entry calls this method again.
        guard mayStartRepair(of: log) else { return true }
        let order = GapsOrder(
            snapshot: snapshot, segments: log.segments, end: log.table.firstIndex, number: log.reserveSegmentNumbers(),
            salt: host.nextRandom())
        examine(.gaps(order), with: .findGaps(order), of: server)
        return true
    }

    private func corruptedFile(of log: ServerLog, _ error: StorageError) -> String? {
        let refused = error.cause.flatMap { $0.isOfCorruption ? $0.path : nil }
        let path = error.corruptions.first { $0.server == log.uid }?.file ?? refused
        return path?.split(separator: "/").last.map(String.init)
    }

    private func mayStartRepair(of log: ServerLog) -> Bool { log.acceptsNewSegments && log.repair == nil }

    private func examine(_ subject: Repair.Subject, with work: StorageJob.Work, of server: Server) {
        precondition(mayStartRepair(of: server.log), "a repair starts during another job, repair or transfer")
        server.log.work.begin(.repair)
        server.log.repair = Repair(subject, at: now)
        start(work, of: server, .repair)
    }

    func examinationEnded(missing: [LogIndex], for server: Server) {
        let log = server.log
        precondition(log.repair != nil, "an examination ends without a repair")
        log.repair?.beginFetching(missing)
        log.work.end(.repair)
        repairingServers.append(server)
        guard case .gaps? = log.repair?.subject else { return continueRepair(of: server) }
        if missing.isEmpty {
            // The search found no missing entries, so pause further searches. The failed read that triggered the search
            // was for an entry that the snapshot does not refer to, and the other members may not have that entry
            // either.
            log.repairBacklog.pauseGapSearches(at: now)
            endRepair(of: server)
        } else if let segment = missing.lazy.compactMap({ log.segments.lookUp($0) }).first {
            // Some missing entries lie within the index range of an existing segment, so repair that segment instead. A
            // later read will detect any entries that are still missing.
            endRepair(of: server)
            if mayStartRepair(of: log) {
                startRepair(RepairTarget(segment: segment.number, isForGap: true), of: server)
            }
        } else {
            continueRepair(of: server)
        }
    }

    // MARK: Writing

    /// Writes the fetched entries, unless the write must wait for another job or for a transfer.
    func write(_ repair: Repair, of server: Server) {
        let log = server.log
        guard log.acceptsNewSegments else { return }
        let work: StorageJob.Work
        switch repair.subject {
        case .segment(let order, let isForGap):
            let number = order.slice.segment.number
            guard log.segments.slice(of: number) == order.slice else {
                // The segment was compacted, or some of its entries were superseded, while the entries were being
                // fetched. Restart the repair for the remaining entries.
                endRepair(of: server)
                startRepair(RepairTarget(segment: number, isForGap: isForGap), of: server)
                return
            }
            work = .repair(order, with: repair.entries)
        case .gaps(var order):
            guard repair.missing.allSatisfy({ log.segments.lookUp($0) == nil }) else {
                endRepair(of: server)
                return startWaitingJobs(of: server)
            }
            // Reserve a new segment number instead of using the number from the start of the repair. While the entries
            // were being fetched, a compaction may have replaced a range of segment numbers that includes the old
            // number, and recovery would then treat the repaired segment as replaced too.
            order.segments = log.segments
            order.number = log.reserveSegmentNumbers()
            work = .fillGaps(order, with: repair.entries)
        }
        log.work.begin(.repair)
        log.repair?.beginWriting()
        start(work, of: server, .repair)
    }

    /// Completes the repair of a segment, and deletes the segment that it replaces.
    ///
    /// - Parameter segment: The rewritten segment, or `nil` if none of the entries is still needed.
    func segmentRepaired(_ segment: Segment?, for server: Server) {
        finishRepair(of: server)
        guard let segment else { return server.log.work.end(.repair) }
        let replaced = server.log.addCommitted([segment])
        start(.removeSegments(replaced), of: server, .removeSegments(replaced, ending: .repair))
        host.step(server, .entriesFetched)
    }

    func gapsFilled(_ segments: [Segment], for server: Server) {
        finishRepair(of: server)
        server.log.addCommitted(segments)
        server.log.work.end(.repair)
    }

    private func finishRepair(of server: Server) {
        guard let repair = server.log.repair, repair.phase == .writing else {
            preconditionFailure("a repair finishes that was not being written")
        }
        endRepair(of: server)
        host.report(.repairFinished(entries: repair.fetchedCount), of: server)
    }

    /// Abandons a repair whose background job has failed. The next failed read starts a new repair, which examines the
    /// files again.
    func repairFailed(_ error: StorageError, for server: Server) {
        endRepair(of: server)
        // The repair job also reads a snapshot, so the corrupted file may be that snapshot.
        if let name = corruptedFile(of: server.log, error) { replaceSnapshot(named: name, of: server, after: error) }
        server.log.work.end(.repair)
        if let cause = error.cause, !cause.isOutOfSpace, !cause.isOfReading { host.endNode(because: error) }
    }

    func endRepair(of server: Server) {
        repairingServers.removeAll { $0 === server }
        server.log.repair = nil
    }

    /// Continues a repair that had to wait for another job.
    func resumeRepair(of server: Server) {
        if let repair = server.log.repair {
            if repair.isReadyToWrite { write(repair, of: server) }
        } else if let next = server.log.repairBacklog.waiting {
            server.log.repairBacklog.setWaiting(nil)
            startRepair(next, of: server)
        }
    }
}

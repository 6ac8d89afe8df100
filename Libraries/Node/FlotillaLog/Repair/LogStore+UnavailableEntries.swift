import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Decides what a repair does about an entry that no member has.
extension LogStore {
    /// How long all members must lack an entry before the repair is abandoned. A member may not have committed the entry
    /// yet, or its disk may be failing only briefly.
    private static var unavailableTimeout: Duration { .seconds(10) }

    /// Handles an entry that all other members lack: asks them again later, or abandons the repair once
    /// `unavailableTimeout` has elapsed.
    func handleUnavailableEntry(_ index: LogIndex, _ repair: Repair, of server: Server) {
        let (log, position) = (server.log, host.position(of: server))
        guard let unavailable = repair.unavailable, now - unavailable.since >= Self.unavailableTimeout else {
            log.repair?.markUnavailable(at: now, committed: position.committed)
            return
        }
        endRepair(of: server)
        if compactLog(past: index, restarting: repair, of: server) { return }
        let hasNewState = log.floorIndex < position.applied
        // Decide whether a new snapshot can make the unavailable entry obsolete, which it does at the latest once a
        // later command has overwritten the entry's value. Replacing this member would not help, because the leader
        // lacks the entry too. However, a state machine that is blocked at another corrupted entry will never apply
        // that later command.
        let snapshotHelps =
            position.applied >= index && host.machineStatus(of: server).canSnapshot
            && (hasNewState || position.applied >= unavailable.committed)
        if snapshotHelps {
            log.repairBacklog.markLost(index)
            if hasNewState, log.repairBacklog.admitSnapshot(at: now) { host.takeSnapshotSoon(of: server) }
        }
        log.repairBacklog.pauseGapSearches(at: now)
        let isCorrupted = repair.target?.isForGap == false
        host.report(
            .repairAbandoned(index, isCorrupted: isCorrupted, needsReplacement: isCorrupted && !snapshotHelps),
            of: server)
        // Start any queued repair now. Otherwise each new read of this entry would restart the abandoned repair first,
        // and starve the queued repair.
        startWaitingJobs(of: server)
    }

    /// Compacts the log past a corrupted entry that the snapshot covers and that was retained only for lagging
    /// followers. Those followers can receive the snapshot instead. The repair then restarts, for only the entries that
    /// the state machine needs.
    ///
    /// - Returns: `false` if the entry at `index` is not such an entry.
    private func compactLog(past index: LogIndex, restarting repair: Repair, of server: Server) -> Bool {
        let floor = server.log.floorIndex
        guard case .segment(let order, isForGap: false) = repair.subject, order.through < index, index <= floor,
            let last = repair.missing.last(where: { $0 <= floor })
        else { return false }
        if last > host.position(of: server).base { host.step(server, .compacted(through: last)) }
        startRepair(RepairTarget(segment: order.slice.segment.number), of: server)
        return true
    }

    /// Swaps the running repair, which is receiving no replies, with the queued repair, whose entries the reachable
    /// members may have.
    ///
    /// - Returns: Whether the queued repair has started.
    func switchToWaitingRepair(from repair: Repair, of server: Server) -> Bool {
        let log = server.log
        // Keep the running repair if all members have reported that they lack its next entry, because that repair will
        // be abandoned soon. Keep it only for a limited time, because one of those members may have gone down, and the
        // repair would then wait for that member.
        let isNearlyOver = repair.unavailable.map { now < $0.since + Self.unavailableTimeout * 2 } ?? false
        guard !isNearlyOver, log.acceptsNewSegments, let next = log.repairBacklog.waiting else { return false }
        endRepair(of: server)
        log.repairBacklog.setWaiting(repair.target)
        return startRepair(next, of: server)
    }
}

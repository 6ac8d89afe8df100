import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Decides what a repair does about an entry that no member has.
extension LogStore {
    /// How long all members must lack an entry before the repair is abandoned. A member may not have committed the entry
    /// yet, or its disk may be failing only briefly.
    private static var unavailableTimeout: Duration { .seconds(10) }

    /// Asks all members again later, or abandons the repair after the timeout.
    func handleUnavailableEntry(_ index: LogIndex, _ repair: Repair, of server: Server) {
        let (log, position) = (server.log, host.position(of: server))
        guard let unavailable = repair.unavailable, now - unavailable.since >= Self.unavailableTimeout else {
            log.repair?.markUnavailable(at: now, committed: position.committed)
            return
        }
        endRepair(of: server)
        if compactLog(past: index, restarting: repair, of: server) { return }
        let hasNewState = log.floorIndex < position.applied
        // A snapshot makes the entry obsolete, at the latest when its value is overwritten. Replacing the server would
        // not help, because the leader lacks the entry, too. However, a state machine that is stuck at another damaged
        // entry never sees the value overwritten.
        let snapshotHelps =
            position.applied >= index && host.machineStatus(of: server).canSnapshot
            && (hasNewState || position.applied >= unavailable.committed)
        if snapshotHelps {
            log.repairBacklog.markLost(index)
            if hasNewState, log.repairBacklog.admitSnapshot(at: now) { host.takeSnapshotSoon(of: server) }
        }
        log.repairBacklog.pauseGapSearches(at: now)
        let isDamaged = repair.target?.isForGap == false
        host.report(
            .repairAbandoned(index, isDamaged: isDamaged, needsReplacement: isDamaged && !snapshotHelps), of: server)
        // A waiting repair starts now. Otherwise each new read of this entry would restart this repair first.
        startWaitingJobs(of: server)
    }

    /// Compacts the log past a damaged entry in its tail. Followers that need the entry can get the snapshot instead.
    /// The repair then starts again, for only the entries that the state machine needs.
    ///
    /// - Returns: `false` if the entry is not a damaged entry in the tail.
    private func compactLog(past index: LogIndex, restarting repair: Repair, of server: Server) -> Bool {
        let floor = server.log.floorIndex
        guard case .segment(let order, isForGap: false) = repair.subject, order.through < index, index <= floor,
            let last = repair.missing.last(where: { $0 <= floor })
        else { return false }
        if last > host.position(of: server).base { host.step(server, .compacted(through: last)) }
        startRepair(RepairTarget(segment: order.slice.segment.number), of: server)
        return true
    }

    /// Swaps a repair that gets no replies with the waiting repair, whose entries the reachable members may have.
    ///
    /// - Returns: whether the waiting repair has started.
    func switchToWaitingRepair(from repair: Repair, of server: Server) -> Bool {
        let log = server.log
        // A repair whose entry all members lack ends soon, unless one of those members has gone down since.
        let isNearlyOver = repair.unavailable.map { now < $0.since + Self.unavailableTimeout * 2 } ?? false
        guard !isNearlyOver, log.acceptsNewSegments, let next = log.repairBacklog.waiting else { return false }
        endRepair(of: server)
        log.repairBacklog.setWaiting(repair.target)
        return startRepair(next, of: server)
    }
}

import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Frees the disk space that members no longer need.
///
/// Taking a snapshot after a fixed number of written bytes is not enough: deletions also make data obsolete, and a
/// thousand members cannot each keep as much log as a single member may. Each member's disk usage is therefore checked
/// at the end of a period called a *round*. A round ends after a time limit, or when the whole node has applied a
/// certain number of bytes. If the member then uses much more disk space than its live data needs, it takes a snapshot,
/// discards the log from before the round, and rewrites its segments. All logs together therefore hold little more than
/// two rounds of entries.
///
/// When the disk is nearly full, rounds are shorter and members tolerate less obsolete data.
extension LogStore {
    /// The maximum rate at which a node writes snapshots whose only purpose is to measure whether a member's state has
    /// become smaller.
    private static var measuredBytesPerSecond: Int { 256 << 10 }

    /// Checks a member's disk usage if its current observation period (`Reclaiming.Round`) has ended, reclaims space if
    /// necessary, and starts the next period. Called once a second for each active member.
    ///
    /// - Parameter fitsInReserve: Returns whether the reserved disk space can hold a rewrite of the member's data.
    ///   Called only when disk space is low.
    package func checkDiskUse(of server: Server, fitsInReserve: () -> Bool) {
        let log = server.log
        if let round = log.reclaiming.round {
            guard hasEnded(round, of: log) else { return }
            log.reclaiming.endRound()
            if reclaimIfWasteful(server, after: round, fitsInReserve: fitsInReserve) {
                log.reclaiming.finish(at: host.position(of: server).applied)
            }
        }
        guard log.storedBytes > log.policy.idleSlackBytes, mayReclaim(server) else { return }
        var percent = 75 + Int(host.nextRandom() % 26)
        if log.reclaiming.hasRecoveredSegments {
            // Check the member's disk usage much sooner after a restart, or a node that restarts often would never
            // reach the check. Wait for the log replay first, because the amount of data that the state machine still
            // needs is unknown until then.
            guard host.machineStatus(of: server).hasReplayedLog else { return }
            percent /= 25
        }
        let applied = host.position(of: server).applied
        log.reclaiming.begin(
            Reclaiming.Round(index: applied, began: now, nodeBytes: host.disk.appliedBytes, percent: percent))
    }

    /// Makes an idle member check its disk usage again, because disk space has become low.
    ///
    /// - Returns: Whether the member had stopped checking, in which case the host must resume calling `checkDiskUse`.
    package func resumeReclaiming(of server: Server) -> Bool {
        guard server.log.reclaiming.finishedAt > .zero else { return false }
        server.log.reclaiming.resume()
        return true
    }

    /// Frees a member's disk space: takes a snapshot if necessary, discards the log through `index`, and rewrites the
    /// segments.
    package func reclaim(_ server: Server, through index: LogIndex) {
        host.report(.reclaimStarted, of: server)
        limitTail(of: server, toAfter: index)
        server.log.compaction.makeNextMajor()
        // If entries were applied since the last snapshot, take a snapshot first. The data is then released when that
        // snapshot is durable.
        guard host.position(of: server).applied <= server.log.floorIndex else {
            return host.takeSnapshotSoon(of: server)
        }
        releaseCovered(of: server)
    }

    /// Makes the next compaction of the Raft log discard the entries through `index` if a snapshot covers them, instead
    /// of keeping them for lagging followers.
    package func limitTail(of server: Server, toAfter index: LogIndex) {
        server.log.reclaiming.limitTail(toAfter: index)
    }

    private func mayReclaim(_ server: Server) -> Bool {
        guard host.position(of: server).applied > server.log.reclaiming.finishedAt else { return false }
        let machine = host.machineStatus(of: server)
        return machine.canSnapshot && !machine.isStopped
    }

    private func hasEnded(_ round: Reclaiming.Round, of log: ServerLog) -> Bool {
        let disk = host.disk
        let bytes = max(log.policy.snapshotBytes, settings.snapshotBytes) * 4
        let interval = settings.reclaimInterval / (disk.isTight ? 15 : 1)
        return now - round.began >= interval / 100 * round.percent
            || disk.appliedBytes &- round.nodeBytes >= bytes / 100 * round.percent
    }

    /// Reclaims disk space if the member stores much more data than its state machine still needs. Called at the end of
    /// `round`, the period between two checks of the member's disk usage.
    ///
    /// - Returns: Whether no further check is needed until the member applies more entries.
    private func reclaimIfWasteful(_ server: Server, after round: Reclaiming.Round, fitsInReserve: () -> Bool) -> Bool {
        guard mayReclaim(server) else { return false }
        let log = server.log
        let isIdle = host.position(of: server).applied == round.index
        let slack = isIdle ? log.policy.idleSlackBytes : log.policy.slackBytes
        let (live, isFromMachine) = host.liveData(of: server)
        if host.disk.isTight, log.storedBytes > slack + live + live / 2 || host.machineStatus(of: server).hasShrunk {
            guard fitsInReserve() else { return false }
        } else if log.storedBytes <= slack + live * 2 + live / 4 {
            // The disk usage is acceptable, because even compacted segments can be twice as large as the entries in
            // them that are still needed. Continue only if a new snapshot is required to measure how much data the
            // state machine still needs.
            guard !isFromMachine, live > slack else { return isIdle }
            guard nextMeasurement <= now else { return false }
            // Limit the rate of the snapshots that the node takes only to measure a state's size. The random extra
            // delay prevents the same member from always taking the next such snapshot.
            let seconds = Int(clamping: log.snapshots.newestBytes) / Self.measuredBytesPerSecond
            nextMeasurement = now + .seconds(seconds) + .milliseconds(host.nextRandom() % 1_000)
        }
        let isHindered = log.work.isWritingSegments || !log.pinnedFiles(at: now).isEmpty
        reclaim(server, through: round.index)
        return isIdle && !isHindered
    }
}

import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Frees the disk space that servers do not need.
///
/// Snapshots after a number of written bytes are not enough: deletions also make data obsolete, and a thousand servers
/// cannot each keep as much log as a single server may. Each server therefore goes through rounds. A round ends after a
/// time, or when the whole node has applied a number of bytes. If the server then uses much more disk space than its
/// live data, the server takes a snapshot, drops the log from before the round, and rewrites its segments. All logs
/// together thus hold little more than two rounds.
///
/// On a nearly full disk, rounds are short and servers tolerate less obsolete data.
extension LogStore {
    /// The maximum rate at which a node writes snapshots only to find out whether states have shrunk.
    private static var measuredBytesPerSecond: Int { 256 << 10 }

    /// Begins or ends a round if that is due. Called once a second for each active server.
    ///
    /// - Parameter fitsInReserve: returns whether the reserve of a tight disk can hold a rewrite of the server's data.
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
            // A node that restarts often would never finish a full round. The live data is known only after the replay.
            guard host.machineStatus(of: server).hasReplayedLog else { return }
            percent /= 25
        }
        let applied = host.position(of: server).applied
        log.reclaiming.begin(
            Reclaiming.Round(index: applied, began: now, nodeBytes: host.disk.appliedBytes, percent: percent))
    }

    /// Makes an idle server check its disk usage again, because the disk has become tight.
    ///
    /// - Returns: whether the server had finished, so that the host must resume calling `checkDiskUse`.
    package func resumeReclaiming(of server: Server) -> Bool {
        guard server.log.reclaiming.finishedAt > .zero else { return false }
        server.log.reclaiming.resume()
        return true
    }

    /// Takes a snapshot if necessary, drops the log through an index, and rewrites the segments.
    package func reclaim(_ server: Server, through index: LogIndex) {
        host.report(.reclaimStarted, of: server)
        limitTail(of: server, toAfter: index)
        server.log.compaction.makeNextMajor()
        // The remaining steps follow when the snapshot is durable.
        guard host.position(of: server).applied <= server.log.floorIndex else {
            return host.takeSnapshotSoon(of: server)
        }
        releaseCovered(of: server)
    }

    /// Makes the next compaction of the Raft log drop the entries through an index, if a snapshot covers them.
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

    /// - Returns: whether nothing is left to do until the server applies more entries.
    private func reclaimIfWasteful(_ server: Server, after round: Reclaiming.Round, fitsInReserve: () -> Bool) -> Bool {
        guard mayReclaim(server) else { return false }
        let log = server.log
        let isIdle = host.position(of: server).applied == round.index
        let slack = isIdle ? log.policy.idleSlackBytes : log.policy.slackBytes
        let (live, isFromMachine) = host.liveData(of: server)
        if host.disk.isTight, log.storedBytes > slack + live + live / 2 || host.machineStatus(of: server).hasShrunk {
            guard fitsInReserve() else { return false }
        } else if log.storedBytes <= slack + live * 2 + live / 4 {
            // Even after a compaction, segments can be twice as large as their live entries.
            guard !isFromMachine, live > slack else { return isIdle }
            guard nextMeasurement <= now else { return false }
            // The random delay gives each server its turn.
            let seconds = Int(clamping: log.snapshots.newestBytes) / Self.measuredBytesPerSecond
            nextMeasurement = now + .seconds(seconds) + .milliseconds(host.nextRandom() % 1_000)
        }
        let isHindered = log.work.isWritingSegments || !log.pinnedFiles(at: now).isEmpty
        reclaim(server, through: round.index)
        return isIdle && !isHindered
    }
}

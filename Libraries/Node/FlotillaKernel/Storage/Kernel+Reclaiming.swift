import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// The time from one check of a server's disk space to the next.
struct ReclaimRound {
    /// What the server had applied when the round began.
    var index: LogIndex
    var began: Instant
    /// The kernel's `appliedBytes` then.
    var nodeBytes: Int
    /// The part of the full length that this round has, in hundredths. So servers don't reclaim at the same time.
    var length: Int
}

/// Gives back the disk space that servers don't need.
///
/// Snapshots by written bytes are not enough for that: data also dies by deletions, and a thousand servers can't each
/// keep as much log as one may. So each server goes through rounds. A round ends after a time, or when the whole node has
/// applied a number of bytes. If the server then uses much more space than its live data, it takes a snapshot, drops the
/// log from before the round, and rewrites its segments. So all logs together hold little more than two rounds.
///
/// On a nearly full disk, rounds are short and servers tolerate less waste.
extension Kernel {
    /// How many bytes of snapshots a node writes in a second at most, only to find out whether states have shrunk.
    private static let measuredBytesPerSecond = 256 << 10

    /// Begins or ends a round where that is due. Called once a second.
    func checkDiskUse(of server: HostedServer) {
        if let round = server.storage.round {
            guard hasEnded(round, of: server) else { return }
            server.storage.round = nil
            if endRound(round, of: server) { server.storage.reclaimedAt = server.applied }
        }
        guard server.mayReclaim, server.storedBytes > server.storagePolicy.idleSlackBytes else { return }
        var length = 75 + Int(random.next() % 26)
        if server.storage.hasRecoveredSegments {
            // A node that restarts often would never finish a whole round. The live data is known only after the replay.
            guard server.applied >= server.restart.applied else { return }
            server.storage.hasRecoveredSegments = false
            length /= 25
        }
        server.storage.round = ReclaimRound(index: server.applied, began: now, nodeBytes: appliedBytes, length: length)
    }

    /// Has idle servers look at their waste again, because the disk has become tight.
    func resumeReclaiming() {
        for server in servers where server.storage.reclaimedAt > .zero {
            server.storage.reclaimedAt = .zero
            sweep.markActive(server.slot)
        }
    }

    private func hasEnded(_ round: ReclaimRound, of server: HostedServer) -> Bool {
        let bytes = max(server.storagePolicy.snapshotBytes, min(configuration.snapshotBytes, 1 << 60)) * 4
        let interval = configuration.reclaimInterval / (room.capacity.isDiskTight ? 15 : 1)
        return now - round.began >= interval / 100 * round.length
            || appliedBytes &- round.nodeBytes >= bytes / 100 * round.length
    }

    /// - Returns: whether nothing is left to do until the server applies more.
    private func endRound(_ round: ReclaimRound, of server: HostedServer) -> Bool {
        guard server.mayReclaim else { return false }
        let isIdle = server.applied == round.index
        let slack = isIdle ? server.storagePolicy.idleSlackBytes : server.storagePolicy.slackBytes
        let live = server.liveBytes
        if room.capacity.isDiskTight, server.storedBytes > slack + live + live / 2 || room.states.hasShrunk(server.slot)
        {
            // The reserve has room for one large snapshot or compaction.
            if isLargeOnDisk(server), isRewritingLargeState { return false }
        } else if server.storedBytes <= slack + live * 2 + live / 4 {
            // After a compaction, segments have up to twice their live entries.
            guard server.machine.estimatedLiveBytes == nil, live > slack else { return isIdle }
            guard nextMeasuring <= now else { return false }
            // The random part gives each server its turn.
            let seconds = Int(clamping: server.storage.snapshots.newestBytes) / Self.measuredBytesPerSecond
            nextMeasuring = now + .seconds(seconds) + .milliseconds(random.next() % 1_000)
        }
        let isHindered = server.storage.isWritingSegments || !server.storage.pinnedFiles(at: now).isEmpty
        reclaim(of: server, through: round.index)
        return isIdle && !isHindered
    }

    /// - Parameter index: the log through here is not kept as a tail.
    func reclaim(of server: HostedServer, through index: LogIndex) {
        server.counters.reclaims += 1
        server.storage.tailLimit = max(server.storage.tailLimit, index)
        server.storage.minorCompactions = configuration.minorCompactions
        // The rest follows when the snapshot is durable.
        guard server.applied <= server.storage.floor?.index ?? .zero else { return takeSnapshotSoon(of: server) }
        releaseCovered(of: server)
    }
}

extension HostedServer {
    /// Whether it can take snapshots, and may use more space than it needs.
    var mayReclaim: Bool {
        applied > storage.reclaimedAt && hasMachine && failure == nil && storage.canSnapshot && !isStopped
    }

    /// The bytes of its segments, snapshots and checkpoints, and of the entries that only the write-ahead log has.
    package var storedBytes: Int {
        let files = storage.snapshots.snapshots + storage.snapshots.checkpoints
        return Int(clamping: files.reduce(storage.segments.fileBytes) { $0 + $1.bytes }) + table.byteCount
    }

    /// About how many of these it needs: what the machine says, or else what its last snapshot has needed.
    package var liveBytes: Int {
        // The bound keeps sums with it from overflowing.
        if let estimate = machine.estimatedLiveBytes { return min(max(0, estimate), 1 << 60) }
        guard let floor = storage.floor else { return 0 }
        let entries = storage.segments.fileBytes(endingAfter: .zero, through: core.logTerms.baseIndex)
        return Int(clamping: floor.bytes) + (floor.liveCount > 0 ? entries : 0)
    }
}

import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Detects that this node's disk, write-ahead log or memory is full, and transfers leadership to other nodes.
extension Engine {
    /// How long the node must be out of memory or disk space before it is considered full. The delay is needed because
    /// a write-ahead log at its limit often frees space quickly.
    private static let fullDelay = Duration.seconds(1)
    /// How long leaders wait after the node becomes full before they transfer leadership. The delay gives other full
    /// nodes time to report that they are full too.
    private static let handoverDelay = Duration.milliseconds(500)
    /// How long this node must be out of capacity before its leaders transfer leadership to a node that was itself full
    /// within the last minute.
    private static let delayForUnsteady = Duration.seconds(5)
    private static let unsteadyTime = Duration.seconds(60)

    /// The reason why the node has no memory or disk space for commands, or `nil` if it has enough.
    private var reasonForBeingFull: String? {
        if walStatus.diskFull { return "the disk of the write-ahead log is full" }
        if walStatus.limitReached { return "wal-max-total-bytes is reached" }
        return entryMemory.isExhausted ? "memory-table-max-bytes is reached" : nil
    }

    /// Updates whether this node is full, that is, out of memory or disk space for commands. If the node stays full,
    /// its leaders transfer leadership to other nodes.
    func checkCapacity() {
        isAnyPeerFull = peers.contains { $0.isUp && $0.isFull }
        guard let reason = reasonForBeingFull else {
            entryMemory.clearRefusal()
            guard let since = fullSince else { return }
            fullSince = nil
            if isFull { setFull(false) { .roomAgain(after: self.now - since) } }
            return
        }
        let since = fullSince ?? now
        fullSince = since
        guard now - since >= Self.fullDelay else { return }
        if !isFull {
            setFull(true) {
                .outOfRoom(reason: reason, leaders: self.servers.count { $0.core.role == .leader && !$0.isCatalogue })
            }
        }
        guard now - since >= Self.fullDelay + Self.handoverDelay else { return }
        for server in servers where server.core.role == .leader {
            handOverFromFullNode(server, after: now - since)
        }
    }

    private func setFull(_ isFull: Bool, _ event: () -> EngineEvent) {
        self.isFull = isFull
        output.events.append(event())
        for peer in peers { peer.nextPing = now }
        // Update election priorities, so that members on nodes with free capacity campaign first. If all nodes are
        // full, a member on a full node still becomes leader.
        for server in servers { checkFitnessToLead(of: server) }
    }

    /// Transfers leadership to a member whose node has free capacity, provided that such members form a majority and
    /// can commit commands without this node.
    ///
    /// - Parameter duration: how long this node has been out of capacity.
    private func handOverFromFullNode(_ server: HostedServer, after duration: Duration) {
        handOver(server, because: .noRoom) { candidates in
            let able = selfSufficient(candidates, in: server)
            // Prefer nodes that were not full within the last minute. A recently full node may fill up again as leader,
            // and can transfer leadership only once a minute, whereas this node may recover sooner.
            let steady = able.filter { !wasFull($0.uid, of: server) }
            return steady.isEmpty && duration >= Self.delayForUnsteady ? able : steady
        }
    }

    /// Returns whether the leader `server` is so low on capacity that it rejects even short commands, such as lease
    /// renewals.
    func refusesAllCommands(_ server: HostedServer) -> Bool {
        walStatus.diskFull || walStatus.limitReached
            || entryMemory.bytes > memoryLimit(for: server)
                - min(configuration.shortFrameBytes, entryMemory.limit / 64)
            || isFull && memoryLimit(for: server) < entryMemory.limit
            || isAnyPeerFull && refusalForFullMembers(of: server) != nil
    }

    private func wasFull(_ member: ServerUID, of server: HostedServer) -> Bool {
        let last = server.members.first { $0.uid == member }?.peer?.lastFull
        return last.map { now - $0 < Self.unsteadyTime } ?? false
    }

    package func isFull(_ member: ServerUID, of server: HostedServer) -> Bool {
        server.members.first { $0.uid == member }?.peer?.isFull ?? false
    }
}

import FlotillaConsensus
import FlotillaFleet
import FlotillaStorage
import FlotillaWire

/// Detects that this node's disk, write-ahead log or memory is full, and transfers leadership to other nodes.
extension Kernel {
    /// How long there must be no room before the node counts as full. A log at its limit may have room again in a
    /// moment.
    private static let fullDelay = Duration.seconds(1)
    /// How much later its leaders hand over. By then other full nodes have told this one that they are full.
    private static let handoverDelay = Duration.milliseconds(500)
    /// How long there must be no room before a leader hands over to a node that was full within the last minute.
    private static let delayForUnsteady = Duration.seconds(5)
    private static let unsteadyTime = Duration.seconds(60)

    /// Why the node can't take commands; `nil` if it has room.
    private var reasonForBeingFull: String? {
        if walStatus.diskFull { return "the disk of the write-ahead log is full" }
        if walStatus.limitReached { return "wal-max-total-bytes is reached" }
        return entryMemory.isExhausted ? "memory-table-max-bytes is reached" : nil
    }

    /// Checks whether there is room for commands. If there is none for a while, leaders hand over.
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

    private func setFull(_ isFull: Bool, _ event: () -> KernelEvent) {
        self.isFull = isFull
        output.events.append(event())
        for peer in peers { peer.nextPing = now }
        // Members with room campaign first. If all are full, one of them leads all the same.
        for server in servers { checkFitnessToLead(of: server) }
    }

    /// Hands over to a member with room, if a majority has room and so can commit commands without this node.
    ///
    /// - Parameter duration: how long this node has had no room.
    private func handOverFromFullNode(_ server: HostedServer, after duration: Duration) {
        handOver(server, because: .noRoom) { candidates in
            let able = selfSufficient(candidates, in: server)
            // A node that was full within the last minute may be full again as soon as it leads, and hands over once a
            // minute at most. This node may have room again sooner.
            let steady = able.filter { !wasFull($0.uid, of: server) }
            return steady.isEmpty && duration >= Self.delayForUnsteady ? able : steady
        }
    }

    /// Whether a leader refuses even short commands, such as those that renew leases.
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

    func isFull(_ member: ServerUID, of server: HostedServer) -> Bool {
        server.members.first { $0.uid == member }?.peer?.isFull ?? false
    }
}

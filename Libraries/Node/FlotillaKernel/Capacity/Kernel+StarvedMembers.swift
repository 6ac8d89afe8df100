import FlotillaConsensus
import FlotillaFleet
import FlotillaLog
import FlotillaStorage
import FlotillaWire

/// Handles starved members, which lack the memory or disk space to catch up. A starved member reports its state to the
/// leader, and `StarvedMembers` decides how the leader reacts.
extension Kernel {
    // MARK: On the member's node

    /// Whether the data directory's disk is full. A full write-ahead log is not sufficient, because the log may be on a
    /// separate disk, where replacing a member frees nothing.
    private var isOutOfDiskSpace: Bool { isDataDiskFull || walStatus.diskFull && capacity.estimator.isDiskTight }

    func lacksDiskSpace(_ server: HostedServer) -> Bool {
        isOutOfDiskSpace && (server.heldBack != nil || server.log.offersIgnoredUntil != nil)
            || isLogBlockedByDiskSpace && server.core.durableIndex < server.core.lastIndex
            || cannotReclaim(server)
    }

    func cannotWriteFiles(_ server: HostedServer) -> Bool {
        capacity.spaceFailures.isPersistent(for: server.uid) && capacity.estimator.isDiskTight
    }

    /// Returns whether most of the data in a member's files is obsolete, but the member has no disk space to rewrite
    /// the live data.
    private func cannotReclaim(_ server: HostedServer) -> Bool {
        cannotWriteFiles(server) && server.log.storedBytes > server.log.policy.idleSlackBytes + 2 * server.liveBytes
    }

    /// The member with the most obsolete data among the members that lack the disk space to compact. Only this member
    /// asks to be replaced for that reason, because the freed space may be enough for the others.
    private var mostWastefulServer: HostedServer? {
        servers.filter { cannotReclaim($0) && $0.core.configuration.voters.count > 1 && $0.core.leader != nil }
            .max { $0.log.storedBytes - $0.liveBytes < $1.log.storedBytes - $1.liveBytes }
    }

    func isStarved(_ server: HostedServer) -> Bool { lacksDiskSpace(server) || capacity.halted.contains(server.slot) }

    func reportStarvedServers() {
        capacity.spaceFailures.expire(at: now)
        guard isOutOfDiskSpace || capacity.halted.leastBytes > 0, capacity.nextStarvationReport <= now else { return }
        // Report a lack of memory or disk space slightly more often than a snapshot transfer to a full disk is retried.
        // No report is sent during a transfer, so a report must fall into each pause between two attempts.
        capacity.nextStarvationReport = now + (IncomingTransfer.fullDiskPause - .seconds(1))
        for server in servers where server.core.role == .leader && cannotWriteFiles(server) {
            handOverForDiskSpace(server)
        }
        let wasteful = mostWastefulServer
        for server in servers where isStarved(server) && server.log.incoming == nil && !server.log.work.isInstalling {
            guard let peer = server.core.leader.flatMap(server.peer),
                let report = starvationReport(of: server, isWasteful: server === wasteful)
            else {
                continue
            }
            send(.starved(report), to: peer)
        }
    }

    /// Transfers leadership to a member with free disk space, because a leader must write a snapshot before it can
    /// replace a starved member, which lacks the memory or disk space to catch up.
    private func handOverForDiskSpace(_ server: HostedServer) {
        handOver(server, because: .noRoom) { candidates in
            selfSufficient(candidates, in: server).filter {
                server.peer(of: $0.uid)?.freeCapacity.disk?.bytesWithReserve ?? 0 > 0
            }
        }
    }

    /// Returns the report that tells the leader that `server` lacks memory or disk space. Returns `nil` if replacing
    /// the member would free too little, or if the free disk space is unknown.
    private func starvationReport(of server: HostedServer, isWasteful: Bool) -> StarvationReport? {
        // A halted member whose state fits into the free memory needs no replacement, because it will be restarted
        // soon.
        let lacksMemory = capacity.halted.bytes(neededBy: server.slot).map { $0 > memoryForHaltedServers } ?? false
        guard
            lacksMemory
                || lacksDiskSpace(server) && capacity.estimator.free.disk != nil
                    && server.log.storedBytes > server.log.policy.idleSlackBytes
        else { return nil }
        let available = capacity.estimator.capacity(
            replacing: size(of: server), storedBytes: server.log.storedBytes, isWasteful: isWasteful)
        return StarvationReport(
            member: server.stray, applied: isWasteful ? .zero : min(server.applied, server.core.durableIndex),
            capacity: available,
            spareDiskBytes: lacksMemory ? 0 : UInt64(capacity.estimator.free.disk?.freeBytes ?? 0) / 2)
    }

    // MARK: On the leader's node

    func receive(_ report: StarvationReport, from peer: Peer) {
        guard let server = servers[report.member.cluster], server.core.role == .leader else { return }
        guard let member = server.core.configuration.member(report.member.server) else {
            // The sender was removed from the cluster, but lacks the space to store the configuration entry that
            // removes it. Treat the report as a question whether the sender is still a member, so that the sender
            // learns of its removal.
            return receive([report.member], from: peer)
        }
        guard member.nodeID == peer.id, !server.cannotServe else { return }
        let leader = StarvedMembers.Leader(
            size: size(of: server), applied: server.applied,
            snapshot: min(server.log.floorIndex, server.log.reclaiming.tailLimit))
        let wasLogged = server.healingState?.starved.isFreeingSpace(on: member.nodeID, at: now) == true
        switch server.healingState?.starved.step(for: report, from: member.nodeID, leader: leader, at: now) {
        case .wait, nil: break
        case .takeSnapshot: if !server.log.work.isWritingSnapshot { logs.reclaim(server, through: server.applied) }
        case .replace:
            // Replace the member only after the start of the leader's log has been compacted, which an archiver can
            // delay. Otherwise the new member would receive the whole log instead of the snapshot.
            if server.core.logTerms.baseIndex > .zero { scheduleReplacement(of: member.uid, in: server) }
            if !wasLogged { output.events.append(.memberStarved(member.id)) }
        }
    }
}

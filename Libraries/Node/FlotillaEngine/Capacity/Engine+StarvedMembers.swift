import FlotillaConsensus
import FlotillaLog
import FlotillaStorage
import FlotillaWire

/// Handles starved members, which lack the memory or disk space to catch up. A starved member reports its state to the
/// leader, whose delegate decides how to react.
extension Engine {
    // MARK: On the member's node

    /// Whether the data directory's disk is full. A full write-ahead log is not sufficient, because the log may be on a
    /// separate disk, where replacing a member frees nothing.
    private var isOutOfDiskSpace: Bool { isDataDiskFull || walStatus.diskFull && capacity.estimator.isDiskTight }

    package func lacksDiskSpace(_ server: HostedServer) -> Bool {
        isOutOfDiskSpace && (server.heldBack != nil || server.log.offersIgnoredUntil != nil)
            || isLogBlockedByDiskSpace && server.core.durableIndex < server.core.lastIndex
            || cannotReclaim(server)
    }

    package func cannotWriteFiles(_ server: HostedServer) -> Bool {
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

    package var isLogBlockedByDiskSpace: Bool {
        walStatus.diskFull && walStatus.waitingForFile && capacity.estimator.isDiskTight
    }
}

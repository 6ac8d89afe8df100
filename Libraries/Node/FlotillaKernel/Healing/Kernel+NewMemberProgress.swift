import FlotillaConsensus
import FlotillaFleet
import FlotillaLog
import FlotillaStorage
import FlotillaWire

/// Monitors the progress of new members that are copying data from their leader. `LeaderHealingState` decides when a
/// copy has stalled.
extension Kernel {
    /// How long a new member keeps its slot regardless of its state, because its node may still be starting the member.
    private static let startTime = Duration.seconds(5)

    /// Releases the `HealingThrottle` slots of finished copies to new members, and immediately runs the next healing
    /// step for the catalogue, for those clusters and for the clusters that are next in the queue.
    func checkCopies() {
        if let catalogueServer { reconcile(catalogueServer) }
        for copy in healingThrottle.copies {
            let server = servers[copy.cluster]
            if let server { forgetReplacedMembers(of: server) }
            guard server.map({ isUnderWay(copy, in: $0) }) != true else { continue }
            healingThrottle.endCopy(of: copy.cluster)
            if let server { reconcile(server) }
        }
        for cluster in healingThrottle.next {
            if let server = servers[cluster] { reconcile(server) } else { healingThrottle.setWaiting(false, cluster) }
        }
    }

    /// Returns whether a copy still needs its slot. A stalled copy does not, because a pinned cluster never cancels it.
    private func isUnderWay(_ copy: HealingThrottle.Copy, in server: HostedServer) -> Bool {
        guard server.core.role == .leader, let member = server.core.configuration.member(copy.member),
            let follower = server.core.peerOverview.first(where: { $0.uid == copy.member }), follower.match < copy.index
        else { return false }
        if now < copy.began + Self.startTime { return true }
        if server.core.configuration.isNewcomer(member.uid) {
            return follower.isUp && server.fleet.healingState?.stalled(at: now)[member.uid] == nil
        }
        if case .hindered = progress(of: member, follower, in: server) { return false }
        return true
    }

    func observeNewcomers(of server: HostedServer) {
        let members = server.core.configuration
        let newcomers = server.core.peerOverview.filter { members.isNewcomer($0.uid) }.compactMap { follower in
            members.member(follower.uid).map { (member: $0, progress: progress(of: $0, follower, in: server)) }
        }
        server.fleet.healingState?.observe(newcomers, at: now)
    }

    private func progress(
        of member: Member, _ follower: PeerOverview, in server: HostedServer
    ) -> LeaderHealingState.Progress {
        let node = member.id.node
        guard let peer = peersByID[member.nodeID], peer.isUp else {
            return .hindered(reason: "node \(node) is unreachable")
        }
        guard follower.isUp else {
            return .hindered(
                reason: "\(member.id) is not running" + (server.fleet.loggedRefusals[node].map { ": \($0)" } ?? ""))
        }
        if peer.isFull { return .hindered(reason: Eligibility.Obstacle.full.reason(on: node)) }
        let move = server.fleet.moveProgress.flatMap { $0.move.new == member.uid ? $0 : nil }
        if let move, follower.match >= move.target {
            guard let applied = move.applied else {
                return .hindered(reason: "\(member.id) applies no entries (\(command: "flotilla node status \(node)"))")
            }
            if applied < move.target { return .reached(move.target.rawValue + applied.rawValue) }
            if let obstacle = obstacleToMove(of: server) { return .hindered(reason: obstacle) }
            if move.successors?.isEmpty == true { return .hindered(reason: "no other voter is able to become leader") }
        }
        if let transfer = server.log.outgoing[member.uid] {
            guard let file = transfer.file, !server.log.corruptedSnapshots.corruptFiles.contains(file),
                !transfer.awaitsFlush || !engine.isDataDiskFull
            else {
                return server.log.work.isWritingSnapshot && !engine.isDataDiskFull
                    ? .waiting : .hindered(reason: "the leader \(server.creation.id) has no snapshot that it can send")
            }
            return transfer.isRepeating ? .hindered(reason: "\(member.id) can't install the snapshot") : .waiting
        }
        // On a slow link, a copy may wait for minutes behind other copies.
        let isQueued = peer.isWaitingToSend(server)
        let awaitsSecondLearner = server.core.configuration.promotesInPairs && server.core.hasReachedTarget(member)
        if isQueued || awaitsSecondLearner { return .waiting }
        return .reached(follower.match.rawValue + (move?.applied?.rawValue ?? 0))
    }

    /// Records on the leader that a new member's node has rejected the member, because the node lacks capacity or does
    /// not accept members.
    func copyWasRefused(to member: ServerUID, of server: HostedServer, reason: String, hasBegun: Bool) {
        guard server.core.role == .leader, server.core.configuration.isNewcomer(member) else { return }
        server.fleet.healingState?.noteRefusal(of: member, reason: reason, hasBegun: hasBegun, at: now)
    }
}

extension ClusterConfiguration {
    /// Returns whether `uid` is a new member that is waiting to be promoted to voter, or to replace another member in a
    /// move.
    func isNewcomer(_ uid: ServerUID) -> Bool { move?.new == uid || member(uid)?.isPromotable == true }
}

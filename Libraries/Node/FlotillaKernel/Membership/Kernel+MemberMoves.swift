import FlotillaConsensus
import FlotillaFleet
import FlotillaStorage
import FlotillaWire

/// The leader's record of the progress of an unfinished member move.
struct MoveProgress {
    let move: ClusterConfiguration.Move
    /// The term of the leader that made this record. Each new leader starts a new record.
    let term: Term
    /// The log index that the new member must have applied before the move continues.
    let target: LogIndex
    /// The time at which the new member last reported that it has applied `target` and is still applying entries.
    var workedAt: Instant?
    /// The applied index that the new member last reported, or `nil` if the member is not applying entries.
    var applied: LogIndex? = .zero
    /// The members whose last report said that they can become leader. `nil` until a leader that is itself being moved
    /// has asked the members.
    var successors: Set<ServerUID>?
}

/// Moves members to other nodes. The configuration records which member replaces which, so any leader can finish a
/// move, one committed change at a time:
///
/// 1. The leader promotes the new member when that member has applied the log. From format level 2 on, the old and the
///    new member then count as a single voter in majorities.
/// 2. The leader removes the old member when the new member and a majority of the remaining voters have made a probe
///    entry durable.
///
/// The cluster never has fewer members than its configured size.
extension Kernel {
    /// The time for which a progress report from the new member remains valid.
    private static let reportLifetime = Duration.seconds(1)

    /// Begins moving the member `uid` by adding its replacement on `node`. If `node` is the member's current node, the
    /// member's unfinished move is cancelled instead.
    package func moveMember(
        _ uid: ServerUID, to node: NodeName, by leader: HostedServer, share: Eligibility.Share = .reserve
    ) throws(FlotillaError) -> (server: ServerUID, index: LogIndex) {
        try checkPermission(leader)
        let (name, members) = (leader.creation.clusterName, leader.core.configuration)
        guard let old = members.member(uid) else { throw FlotillaError(.unknownMember, "\(name) has no member \(uid)") }
        if old.id.node == node, let move = members.move, move.old == uid, let new = members.member(move.new) {
            // Moving a member to its current node cancels the move, so remove the new member.
            if new.isVoter { try checkMajority(of: leader, without: new) }
            return (uid, try change(.remove(new.uid), by: leader))
        }
        let id = ServerID(cluster: name, node: node)
        guard !members.members.contains(where: { $0.id == id }) else {
            throw FlotillaError(.alreadyMember, "\(name) has a member on node \(node) already")
        }
        guard FormatRules(members.formatLevel).allowsMoves else {
            throw FlotillaError(.unsupported, "the format level of \(name) does not support moves; finish the upgrade")
        }
        if let other = members.move.flatMap({ members.member($0.old) }) {
            throw FlotillaError(.clusterChangeNotPermitted, "\(other.id) is being moved; try again")
        }
        let (nodeID, address) = try findConnectedNode(node)
        guard let peer = peersByID[nodeID], peer.isUp else {
            throw FlotillaError(.unreachable, "node \(node) is not connected, so no member is moved there")
        }
        try eligibility(for: .request, in: leader).check(facts(about: nodeID, named: node, for: name))
        var cluster = planned(leader)
        cluster.fitness[node] = fitness(ofCopyOf: leader, on: peer)
        if let harm = cluster.harm(removing: old, adding: node) { throw FlotillaError(.refused, harm) }
        let new = Member(
            id: id, uid: .random(using: &random), nodeID: nodeID, address: address, role: old.roleOfSuccessor)
        let index = try change(.move(uid, to: new), by: leader)
        leader.fleet.healingState?.beginCopy(to: new.uid, share: share, at: now)
        invite(new.uid, of: leader, on: peer)
        return (new.uid, index)
    }

    /// Performs the next step of the leader's unfinished member move, if that step is possible now.
    func continueMove(of server: HostedServer) {
        guard server.core.membershipRefusal == nil, let move = server.core.configuration.move,
            let old = server.core.configuration.member(move.old), let new = server.core.configuration.member(move.new)
        else { return }
        guard mark(of: new.nodeID) == .active else {
            endMove(of: server, removing: new, because: "node \(new.id.node) is \(mark(of: new.nodeID))")
            return
        }
        guard isWorking(new, of: move, in: server) else { return }
        // Promote the new member, unless it replaces a non-voter in a cluster that promotes members only in pairs. In
        // that case the new member also waits for a second non-voter.
        if new.isPromotable, old.isVoter || !server.core.configuration.promotesInPairs {
            var voter = new
            voter.role = .voter
            guard server.core.hasReachedTarget(new), obstacleToMove(of: server) == nil else { return }
            // Ignore an error, which means that the leader may not change the membership now. The next periodic check
            // retries.
            _ = try? change(.add(voter), by: server)
        } else if old.uid == server.uid, handOverForMove(server) {
            // Transfer leadership before this member is removed. A leader that removes itself rejects commands until
            // the removal is committed, and cannot choose its successor.
            return
        } else if mayRemove(old, from: server, for: new.uid), (try? change(.remove(old.uid), by: server)) != nil {
            // Report the move only if the removal was accepted. Otherwise the move stays unfinished and is retried.
            log(.memberMoved(old.id, to: new.id.node))
        }
    }

    /// Returns why the new member of the leader's move must not take over the old member's vote, or `nil` if it may.
    func obstacleToMove(of server: HostedServer) -> String? {
        let members = server.core.configuration
        guard let move = members.move, let old = members.member(move.old), let new = members.member(move.new),
            new.isPromotable
        else { return nil }
        return planned(server).harm(removing: old, adding: new.id.node)
    }

    /// Transfers leadership from a leader that is being moved to a voter that can become leader. Waits until such a
    /// voter exists, because the cluster would otherwise have no leader after the move.
    ///
    /// - Returns: `false` if the transfer could not be started, so that the leader must remove itself.
    private func handOverForMove(_ server: HostedServer) -> Bool {
        let able = (server.fleet.moveProgress?.successors ?? []).filter(server.core.isUp)
        server.fleet.moveProgress?.successors = able
        for member in server.members where member.isVoter { askForProgress(of: member.uid, server) }
        return able.isEmpty || engine.handOver(server, because: .moving) { $0.filter { able.contains($0.uid) } }
    }

    /// Ends a move early by removing `member`, which is the move's old or new member. Does nothing until the cluster
    /// has a working majority without that member.
    ///
    /// - Returns: whether the move has ended.
    @discardableResult
    func endMove(of server: HostedServer, removing member: Member, because reason: String) -> Bool {
        // If the leader may not change the membership now, ignore the error and leave the move unfinished.
        guard mayRemove(member, from: server), (try? change(.remove(member.uid), by: server)) != nil else {
            return false
        }
        log(.moveEndedEarly(removed: member.id, reason: reason))
        return true
    }

    /// Returns whether the new member of a move has caught up and is still applying entries. Also requests a new
    /// progress report for the next call.
    private func isWorking(_ new: Member, of move: ClusterConfiguration.Move, in server: HostedServer) -> Bool {
        let known = server.fleet.moveProgress.flatMap { $0.move == move && $0.term == server.core.term ? $0 : nil }
        let progress = known ?? MoveProgress(move: move, term: server.core.term, target: server.core.lastIndex)
        server.fleet.moveProgress = progress
        guard new.uid != server.uid else { return !server.cannotServe && server.applied >= progress.target }
        askForProgress(of: new.uid, server)
        return progress.workedAt.map { now < $0 + Self.reportLifetime } ?? false
    }

    // MARK: Progress of members

    /// Asks `member` to report its applied index and whether it can become leader.
    func askForProgress(of member: ServerUID, _ server: HostedServer) {
        guard server.core.isUp(member), let peer = server.members.first(where: { $0.uid == member })?.peer
        else { return }
        engine.send(
            .progressQuery(ConsensusAddress(cluster: server.creation.clusterID, sender: server.uid, target: member)),
            to: peer)
    }

    func answerProgressQuery(_ address: ConsensusAddress, from peer: Peer) {
        guard let server = servers[address.target], server.creation.clusterID == address.cluster else { return }
        let isApplying = !server.cannotServe && server.nextReplacementRequest == nil
        let report = PeerMessage.ProgressReport(
            address: ConsensusAddress(cluster: address.cluster, sender: address.target, target: address.sender),
            applied: isApplying ? server.applied : nil, canLead: fitness(of: server).canLead)
        engine.send(.progressReport(report), to: peer)
    }

    func receive(_ report: PeerMessage.ProgressReport, from peer: Peer) {
        guard let (server, member) = server(addressedBy: report.address, from: peer), server.core.role == .leader else {
            return
        }
        if let progress = server.fleet.moveProgress, progress.move.new == member.uid {
            server.fleet.moveProgress?.workedAt = report.applied ?? .zero >= progress.target ? now : nil
            server.fleet.moveProgress?.applied = report.applied
        }
        let canLead = report.applied != nil && report.canLead
        server.fleet.healingState?.note(member.uid, canLead: canLead, appliesEntries: report.applied != nil, at: now)
        server.fleet.moveProgress?.successors?.remove(member.uid)
        if canLead { server.fleet.moveProgress?.successors?.insert(member.uid) }
        guard canLead, server.core.membershipRefusal == nil,
            server.core.peerOverview.contains(where: { $0.uid == member.uid && $0.state == .pipeline })
        else { return }
        handOverIfUnwilling(server, to: member)
        handOverForBalance(server, to: member)
    }
}

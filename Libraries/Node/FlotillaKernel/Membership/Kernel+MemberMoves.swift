import FlotillaConsensus
import FlotillaFleet
import FlotillaStorage
import FlotillaWire

/// What a leader has found out about the open move of its cluster.
struct MoveProgress {
    let move: ClusterConfiguration.Move
    /// The leader's term. Each leader finds out for itself.
    let term: Term
    /// The entry that the new member must apply.
    let target: LogIndex
    /// When the new member has last said that it has, and applies entries.
    var workedAt: Instant?
    /// How far it has last said that it is; `nil` if it applies nothing.
    var applied: LogIndex? = .zero
    /// The members that have last said that they can lead; `nil` until the leader, as the old member, has asked them.
    var successors: Set<ServerUID>?
}

/// Moves of members to other nodes. The configuration says which member replaces which, so any leader finishes a move, one
/// committed change at a time:
///
/// 1. It promotes the new member once that has applied the log. From format level 2 on, the two then share one seat.
/// 2. It removes the old member once the new one and a majority of the remaining voters have written a probe.
///
/// The cluster never has fewer members than its size.
extension Kernel {
    /// How long the word of the new member counts.
    private static let reportLifetime = Duration.seconds(1)

    /// Begins a move: adds a member on a node, which is to take the place of another. The member's own node cancels its move.
    package func moveMember(
        _ uid: ServerUID, to node: NodeName, by leader: HostedServer, mayUseReserve: Bool = true
    ) throws(FlotillaError) -> (server: ServerUID, index: LogIndex) {
        try checkPermission(leader)
        let (name, members) = (leader.creation.clusterName, leader.core.configuration)
        guard let old = members.member(uid) else { throw FlotillaError(.unknownMember, "\(name) has no member \(uid)") }
        if old.id.node == node, let move = members.move, move.old == uid, let new = members.member(move.new) {
            // A member that is moved to where it is stays there.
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
        let new = Member(
            id: id, uid: .random(using: &random), nodeID: nodeID, address: address, role: old.roleOfSuccessor)
        let index = try change(.move(uid, to: new), by: leader)
        leader.healingState?.beginCopy(to: new.uid, mayUseReserve: mayUseReserve, at: now)
        invite(new.uid, of: leader, on: peer)
        return (new.uid, index)
    }

    /// Takes the next step of a leader's open move, if it is possible by now.
    func continueMove(of server: HostedServer) {
        guard server.core.membershipRefusal == nil, let move = server.core.configuration.move,
            let old = server.core.configuration.member(move.old), let new = server.core.configuration.member(move.new)
        else { return }
        guard mark(of: new.nodeID) == .active else {
            return endMove(of: server, removing: new, because: "node \(new.id.node) is \(mark(of: new.nodeID))")
        }
        guard isWorking(new, of: move, in: server) else { return }
        // The successor of a learner that waits for a second one goes on waiting.
        if new.isPromotable, old.isVoter || !server.core.configuration.promotesInPairs {
            var voter = new
            voter.role = .voter
            // An error means that the leader may not change the members at the moment.
            if server.core.hasReachedTarget(new) { _ = try? change(.add(voter), by: server) }
        } else if old.uid == server.uid, handOverForMove(server) {
            // A leader that removes itself refuses commands until that is committed, and can't choose its successor.
            return
        } else if mayRemove(old, from: server, for: new.uid), (try? change(.remove(old.uid), by: server)) != nil {
            // After a refused removal the move stays open, and nothing is reported.
            output.events.append(.memberMoved(old.id, to: new.id.node))
        }
    }

    /// Hands over to a voter that can lead. Without such a voter, the cluster would have no leader after the move.
    ///
    /// - Returns: `false` if a handover has failed, so that the leader must remove itself.
    private func handOverForMove(_ server: HostedServer) -> Bool {
        let able = (server.moveProgress?.successors ?? []).filter(server.core.isUp)
        server.moveProgress?.successors = able
        for member in server.members where member.isVoter { askForProgress(of: member.uid, server) }
        return able.isEmpty || handOver(server, because: .moving) { $0.filter { able.contains($0.uid) } }
    }

    /// Ends a move early by removing one of its two members, as soon as the cluster can do without that.
    func endMove(of server: HostedServer, removing member: Member, because reason: String) {
        // If the leader may not change the members now, the move stays open.
        guard mayRemove(member, from: server), (try? change(.remove(member.uid), by: server)) != nil else { return }
        output.events.append(.moveEndedEarly(removed: member.id, reason: reason))
    }

    /// Whether the new member of a move has applied the log, and applies entries now. Asks it for the next call.
    private func isWorking(_ new: Member, of move: ClusterConfiguration.Move, in server: HostedServer) -> Bool {
        let known = server.moveProgress.flatMap { $0.move == move && $0.term == server.core.term ? $0 : nil }
        let progress = known ?? MoveProgress(move: move, term: server.core.term, target: server.core.lastIndex)
        server.moveProgress = progress
        guard new.uid != server.uid else { return !server.cannotServe && server.applied >= progress.target }
        askForProgress(of: new.uid, server)
        return progress.workedAt.map { now < $0 + Self.reportLifetime } ?? false
    }

    // MARK: Progress of members

    /// Asks a member how far it has applied the log.
    func askForProgress(of member: ServerUID, _ server: HostedServer) {
        guard server.core.isUp(member), let peer = server.members.first(where: { $0.uid == member })?.peer,
            peer.features.answersProgressQueries
        else { return }
        send(
            .progressQuery(ConsensusAddress(cluster: server.creation.clusterID, sender: server.uid, target: member)),
            to: peer)
    }

    func answerProgressQuery(_ address: ConsensusAddress, from peer: Peer) {
        guard let server = servers[address.target], server.creation.clusterID == address.cluster else { return }
        let isApplying = !server.cannotServe && server.nextReplacementRequest == nil
        let report = PeerMessage.ProgressReport(
            address: ConsensusAddress(cluster: address.cluster, sender: address.target, target: address.sender),
            applied: isApplying ? server.applied : nil, canLead: fitness(of: server).canLead)
        send(.progressReport(report), to: peer)
    }

    func receive(_ report: PeerMessage.ProgressReport, from peer: Peer) {
        guard let (server, member) = server(addressedBy: report.address, from: peer), server.core.role == .leader else {
            return
        }
        if let progress = server.moveProgress, progress.move.new == member.uid {
            server.moveProgress?.workedAt = report.applied ?? .zero >= progress.target ? now : nil
            server.moveProgress?.applied = report.applied
        }
        let canLead = report.applied != nil && report.canLead
        server.healingState?.note(member.uid, canLead: canLead, at: now)
        server.moveProgress?.successors?.remove(member.uid)
        if canLead { server.moveProgress?.successors?.insert(member.uid) }
        guard canLead, server.core.membershipRefusal == nil,
            server.core.peerOverview.contains(where: { $0.uid == member.uid && $0.state == .pipeline })
        else { return }
        handOverIfUnwilling(server, to: member)
        handOverForBalance(server, to: member)
    }
}

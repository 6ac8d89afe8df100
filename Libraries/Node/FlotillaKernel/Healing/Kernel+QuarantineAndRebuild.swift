import FlotillaConsensus
import FlotillaFleet
import FlotillaLog
import FlotillaStorage
import FlotillaWire

/// Handles members in the `lost` state. Some of their data is missing or corrupted, so their earlier votes and
/// acknowledgements are unknown. Such a member is quarantined, which means that it takes no part in Raft, and its
/// leader replaces it with a member that has a new ID.
extension Kernel {
    // MARK: On this node

    /// Quarantines a member whose data recovery has found to be corrupted, so that the member takes no part in its
    /// cluster.
    ///
    /// - Parameter reason: a description of the corruption, or `nil` if the write-ahead log already records the member
    ///   as lost.
    func quarantine(_ server: LostServer, because reason: String?) {
        servers.insert(lost: server)
        guard let reason else { return }
        if !server.mayComeBack { output.records.append(.serverLost(server.uid)) }
        output.events.append(.serverLost(server.uid, server.creation?.id, reason: reason))
    }

    /// Sends `peer` the list of this node's members in the `lost` state, so that their leaders replace them.
    func sendLostServers(to peer: Peer) {
        for page in servers.lost.map(\.uid).pages(of: Limits.clustersPerPage) { send(.serversLost(page), to: peer) }
    }

    /// Tells `peer` that the member `uid` is deleted or in the `lost` state on this node, so that the leader replaces
    /// the member.
    func sendLostServer(_ uid: ServerUID, to peer: Peer) {
        // First tell the peer which members a shrink has excluded, so that an excluded member does not try to replace
        // the lost member.
        if let cluster = servers[lost: uid]?.creation?.clusterID { sendLeftBehind(to: peer, of: cluster) }
        send(.serversLost([uid]), to: peer)
    }

    /// Deletes this node's `lost` members of `cluster`. Called when a new member of the cluster is created on this
    /// node, when the cluster is deleted, or at an operator's request.
    ///
    /// - Parameter end: the entry that deleted the whole cluster, or `nil` if the cluster still exists.
    func deleteLostServers(of cluster: ClusterID, _ end: PeerMessage.DeletedCluster? = nil) {
        guard servers.hasLost else { return }
        for server in servers.lost(where: { $0.clusterID == cluster }) {
            servers.remove(lost: server)
            retainData(of: server)
            addTombstone(
                Tombstone(
                    uid: server.uid, clusterID: cluster, index: end?.index ?? .zero,
                    term: end?.term ?? Tombstone.serverOnly))
        }
        if let end { rememberHistory(of: end) }
        logs.releaseLogFiles()
    }

    // MARK: On other nodes

    /// Handles a peer's report that its members `servers` are lost, and schedules their replacement. The members may
    /// belong to many clusters.
    func receiveLostServers(_ servers: [ServerUID], from peer: Peer) {
        guard peer.isUp else { return }
        let all = Set(servers)
        for server in peer.allSharedServers {
            for member in server.core.configuration.members where member.nodeID == peer.id && all.contains(member.uid) {
                step(server, .peerDown(member.uid))
                guard !server.lostMembers.contains(member.uid) else { continue }
                server.lostMembers.append(member.uid)
                addToRepairs(server)
            }
        }
    }

    /// Adds `server` to the list that `replaceLostMembers()` checks periodically for lost and corrupted members of its
    /// cluster.
    func addToRepairs(_ server: HostedServer) {
        if !serversWithLostMembers.contains(where: { $0 === server }) { serversWithLostMembers.append(server) }
    }

    /// Replaces lost and corrupted members in the clusters whose leader is on this node. Followers keep their lists of
    /// lost members, because they may become leader later.
    func replaceLostMembers() {
        for server in serversWithLostMembers {
            func isGone(_ uid: ServerUID) -> Bool {
                server.core.configuration.member(uid) == nil && server.core.committedConfiguration.member(uid) == nil
            }
            let wasReplaced =
                server.lostMembers.contains(where: isGone) || server.damagedMembers.contains { isGone($0.uid) }
            server.lostMembers.removeAll(where: isGone)
            server.damagedMembers.removeAll { isGone($0.uid) || $0.until <= now }
            if wasReplaced { inviteReplacements(of: server) }
            replaceOne(of: server.lostMembers + damagedMembersToReplace(of: server), in: server)
        }
        serversWithLostMembers.removeAll { $0.lostMembers.isEmpty && $0.damagedMembers.isEmpty }
    }

    private func replaceOne(of members: [ServerUID], in server: HostedServer) {
        for uid in members where server.core.membershipRefusal == nil {
            guard let old = server.core.configuration.member(uid), let peer = peersByID[old.nodeID], peer.isUp else {
                continue
            }
            _ = replaceMember(old, of: server, on: peer)
        }
    }

    /// Replaces a member whose data is lost with a new member, which becomes a voter once it has caught up. If the old
    /// member is part of a move in progress, it is only removed, and the other member of the move takes its place.
    ///
    /// - Parameter peer: the node that will host the new member.
    /// - Returns: the new member's ID, or `nil` if no member was added. If the replacement is not possible now, the
    ///   next periodic check retries it.
    func replaceMember(_ old: Member, of server: HostedServer, on peer: Peer) -> ServerUID? {
        guard server.core.configuration.move?.involves(old.uid) != true else {
            endMove(of: server, removing: old, because: "\(old.id) is lost or damaged")
            return nil
        }
        guard let nodeID = peer.id else { return nil }
        // Check first that the node can host the new member. Otherwise the cluster would lose the old member's vote
        // without gaining a replacement.
        let eligibility = nodeID == old.nodeID ? Eligibility(for: .addition) : eligibility(for: .healing, in: server)
        let node = facts(about: nodeID, named: peer.name, for: server.creation.clusterName)
        let mayUseReserve =
            nodeID == old.nodeID || !configuration.healsAutomatically
            || healingThrottle.planner.mayUseReserve(toRebuild: old, of: planned(server))
        if let obstacle = eligibility.verdict(on: node).allowingReserve(mayUseReserve).obstacle {
            logRefusal(of: server, on: peer, reason: obstacle.reason(on: peer.name))
            return nil
        }
        guard mayRemove(old, from: server) else { return nil }
        let new = Member(
            id: old.id, uid: .random(using: &random), nodeID: nodeID, address: peer.address, role: old.roleOfSuccessor)
        // An error means that the leader may not change the members at the moment.
        guard (try? change(.replace(old.uid, by: new), by: server)) != nil else { return nil }
        server.healingState?.beginCopy(to: new.uid, mayUseReserve: mayUseReserve, at: now)
        output.events.append(.memberReplaced(server.creation.clusterName, peer.name))
        return new.uid
    }

    /// Returns whether the leader can safely remove `old` now: a majority of the other voters must be up and able to
    /// write to disk. The check is asynchronous, so the first call for a voter returns `false` and the caller must
    /// retry.
    ///
    /// - Parameter successor: a member that must be among the members that are able to write.
    func mayRemove(_ old: Member, from server: HostedServer, for successor: ServerUID? = nil) -> Bool {
        server.core.membershipRefusal == nil && missingMajority(of: server, without: old) == nil
            && (!old.isVoter || canDoWithout(old, in: server, with: successor))
    }

    /// Returns whether a new member is catching up in order to become a voter. A cluster rebuilds only one member at a
    /// time.
    func hasMemberCatchingUp(in server: HostedServer) -> Bool {
        server.core.configuration.members.contains { member in
            guard !member.isVoter, member.role != .nonVoter, let peer = peersByID[member.nodeID] else { return false }
            // Ignore members that are lost or corrupted, or that their node refuses to host, because they will never
            // catch up.
            return peer.isUp && server.loggedRefusals[peer.name] == nil && !server.lostMembers.contains(member.uid)
                && !server.damagedMembers.contains { $0.uid == member.uid }
        }
    }

    /// Asks the nodes of new members that have not replicated any entries yet to start these members.
    private func inviteReplacements(of server: HostedServer) {
        guard server.core.role == .leader else { return }
        for member in server.core.peerOverview where member.match == .zero {
            if let peer = server.members.first(where: { $0.uid == member.uid })?.peer, peer.isUp {
                invite(member.uid, of: server, on: peer)
            }
        }
    }
}

extension Member {
    /// The initial role of a member that replaces this member.
    var roleOfSuccessor: MemberRole { role == .nonVoter ? .nonVoter : .promotable(target: .zero) }
}

import FlotillaConsensus
import FlotillaFleet
import FlotillaLog
import FlotillaStorage
import FlotillaWire

/// Lost servers: some of their data is gone or corrupt, so nobody can know what they have promised. They are
/// quarantined, which means that they take part in nothing, and their clusters' leaders replace them by new members
/// with other identities.
extension Kernel {
    // MARK: On this node

    /// Quarantines a server that recovery has found damaged.
    ///
    /// - Parameter reason: what is damaged; `nil` if the write-ahead log says that the server was lost before.
    func quarantine(_ server: LostServer, because reason: String?) {
        lost[server.uid] = server
        guard let reason else { return }
        if !server.mayComeBack { output.records.append(.serverLost(server.uid)) }
        output.events.append(.serverLost(server.uid, server.creation?.id, reason: reason))
    }

    /// Tells another node which servers are lost here, so that the leaders of their clusters replace them.
    func sendLostServers(to peer: Peer) {
        var rest = lost.keys.sorted()[...]
        while !rest.isEmpty {
            send(.serversLost(Array(rest.prefix(Limits.clustersPerPage))), to: peer)
            rest = rest.dropFirst(Limits.clustersPerPage)
        }
    }

    /// Tells another node that a server is deleted or lost here, so that a leader replaces it.
    func sendLostServer(_ uid: ServerUID, to peer: Peer) {
        // A member that was left behind with this one must not replace it. So it hears that first.
        if let cluster = lost[uid]?.creation?.clusterID { sendLeftBehind(to: peer, of: cluster) }
        send(.serversLost([uid]), to: peer)
    }

    /// Deletes the lost servers of a cluster: another member of it is made on this node, the cluster was deleted, or an
    /// operator wants it.
    ///
    /// - Parameter end: the entry that has ended the whole cluster, if one has.
    func deleteLostServers(of cluster: ClusterID, _ end: PeerMessage.DeletedCluster? = nil) {
        guard !lost.isEmpty else { return }
        for (uid, server) in lost.sorted(by: { $0.key < $1.key }) where server.creation?.clusterID == cluster {
            lost[uid] = nil
            retainData(of: server)
            addTombstone(
                Tombstone(
                    uid: uid, clusterID: cluster, index: end?.index ?? .zero, term: end?.term ?? Tombstone.serverOnly))
        }
        if let end { rememberHistory(of: end) }
        logs.releaseLogFiles()
    }

    // MARK: On other nodes

    /// Another node says that these servers are lost there. The message may name servers of many clusters.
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

    /// Has housekeeping look at the lost and damaged members of a server's cluster.
    func addToRepairs(_ server: HostedServer) {
        if !serversWithLostMembers.contains(where: { $0 === server }) { serversWithLostMembers.append(server) }
    }

    /// Replaces lost and damaged members where a server of this node leads. Other servers remember lost ones, since they
    /// may lead later.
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

    /// Replaces a member whose data is gone by a new one, which gets its vote once it has the log. A member of an open move
    /// is only removed: the other one takes its place.
    ///
    /// - Parameter peer: the node of the new member.
    /// - Returns: the new member; `nil` if there is none, or if that is not possible now. The next housekeeping tries again.
    func replaceMember(_ old: Member, of server: HostedServer, on peer: Peer) -> ServerUID? {
        guard server.core.configuration.move?.involves(old.uid) != true else {
            endMove(of: server, removing: old, because: "\(old.id) is lost or damaged")
            return nil
        }
        guard let nodeID = peer.id else { return nil }
        // If the node refused the new member, the old member would have lost its vote for nothing.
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

    /// Whether a leader can remove a member now: a majority of the other voters must be up and write to their disks.
    /// Finding that out takes a moment, so the first call for a voter returns `false`, and the caller asks again.
    ///
    /// - Parameter successor: a member that must be among those that write.
    func mayRemove(_ old: Member, from server: HostedServer, for successor: ServerUID? = nil) -> Bool {
        server.core.membershipRefusal == nil && missingMajority(of: server, without: old) == nil
            && (!old.isVoter || canDoWithout(old, in: server, with: successor))
    }

    /// Whether a member is getting the log, after which it will vote. A cluster gets back one member at a time.
    func hasMemberCatchingUp(in server: HostedServer) -> Bool {
        server.core.configuration.members.contains { member in
            guard !member.isVoter, member.role != .nonVoter, let peer = peersByID[member.nodeID] else { return false }
            // A member that is broken, or that its node refuses to host, never catches up.
            return peer.isUp && server.loggedRefusals[peer.name] == nil && !server.lostMembers.contains(member.uid)
                && !server.damagedMembers.contains { $0.uid == member.uid }
        }
    }

    /// Asks the nodes of new members, which have nothing yet, to host them.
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
    /// The role in which a member begins that takes the place of this one.
    var roleOfSuccessor: MemberRole { role == .nonVoter ? .nonVoter : .promotable(target: .zero) }
}

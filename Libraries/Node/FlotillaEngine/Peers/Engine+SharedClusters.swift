import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Tracks which peers host the other members of each local member's cluster. Each `Peer` has the set of local members
/// with which it shares a cluster, and a digest of their terms and leaders that pings carry.
extension Engine {
    /// Recomputes the other members of the cluster of `server` and their nodes. Called after the configuration has
    /// changed.
    func refreshMembers(of server: HostedServer) {
        server.versionNewsSeen = 0
        server.hasOpenMove = server.core.configuration.move != nil
        if server.isStopped || server.isObsolete { return }
        let before = server.members
        stopSharing(server)
        server.members = memberLinks(of: server)
        for member in server.core.configuration.members { server.unknownSenders[member.uid] = nil }
        startSharing(server)
        for old in before where !server.members.contains(where: { $0.uid == old.uid }) {
            step(server, .peerDown(old.uid))
        }
        for new in server.members where !before.contains(where: { $0.uid == new.uid }) && new.peer?.isUp == true {
            step(server, .peerUp(new.uid))
        }
    }

    /// Returns the cluster's other members, followed by the leader if the leader is not in this member's configuration.
    /// That happens in two cases: a removed leader remains leader until its removal is committed, and a lagging member
    /// may not have the entry that added the leader yet.
    private func memberLinks(of server: HostedServer) -> [MemberLink] {
        guard !server.core.isRemoved else { return [] }
        var links: [MemberLink] = []
        // Ignore the configuration of a member that has not joined yet, because that member knows only the cluster's
        // initial members.
        if server.core.hasBeenMember {
            links = server.core.configuration.members.filter { $0.uid != server.uid }.map { member in
                MemberLink(uid: member.uid, peer: peer(hosting: member), isVoter: member.isVoter)
            }
        }
        if let leader = server.core.leader, leader != server.uid, !links.contains(where: { $0.uid == leader }) {
            let known = server.members.first { $0.uid == leader }?.peer ?? server.unknownSenders[leader]
            if let known { links.append(MemberLink(uid: leader, peer: known, isVoter: false)) }
        }
        return links
    }

    /// Calls `refreshMembers` after a leader change if the old or the new leader is not in the member's configuration.
    func refreshLeader(of server: HostedServer) {
        let leader = server.core.leader
        let isNew = leader.map { uid in uid != server.uid && !server.members.contains { $0.uid == uid } } ?? false
        let isOldLeft = server.members.contains { server.core.configuration.member($0.uid) == nil }
        if isNew || isOldLeft { refreshMembers(of: server) }
    }

    /// Calls `refreshMembers` if `server` has learned that it was removed from its cluster, or that its removal was
    /// undone.
    @inline(__always)
    func updateRemovalStatus(of server: HostedServer) {
        if server.core.isRemoved != server.isRemovalHandled { removalStatusChanged(of: server) }
    }

    private func removalStatusChanged(of server: HostedServer) {
        server.isRemovalHandled = server.core.isRemoved
        refreshMembers(of: server)
        // Fail the pending commands, because a removed member no longer learns which entries are committed, and its
        // clients would wait in vain.
        if server.core.isRemoved { rejectAllCommands(of: server) }
    }

    // MARK: Digests

    private func startSharing(_ server: HostedServer) {
        server.digestHash = digestHash(of: server)
        for member in server.members {
            if let peer = member.peer, !server.sharingPeers.contains(where: { $0 === peer }) {
                startSharing(server, with: peer)
            }
        }
    }

    private func startSharing(_ server: HostedServer, with peer: Peer) {
        server.sharingPeers.append(peer)
        peer.sharedServers.insert(server)
        peer.digest &+= server.digestHash
    }

    private func stopSharing(_ server: HostedServer, with peer: Peer) {
        server.sharingPeers.removeAll { $0 === peer }
        guard peer.sharedServers.remove(server) else { return }
        peer.digest &-= server.digestHash
    }

    /// Removes `server` from each peer's `sharedServers` and `unlistedServers`, and from the digest of terms and
    /// leaders that pings to the peer carry.
    func stopSharing(_ server: HostedServer) {
        for peer in server.sharingPeers { stopSharing(server, with: peer) }
        for peer in peers { peer.unlistedServers.remove(server) }
    }

    /// Updates the digests of terms and leaders that pings to the peers carry. Called after the term or leader of
    /// `server` has changed.
    func updateDigests(of server: HostedServer) {
        let hash = digestHash(of: server)
        guard hash != server.digestHash else { return }
        for peer in server.sharingPeers { peer.digest &+= hash &- server.digestHash }
        server.digestHash = hash
    }

    private func digestHash(of server: HostedServer) -> UInt64 {
        var hash = server.creation.clusterID.high
        let leader = server.core.leader ?? .none
        for word in [server.creation.clusterID.low, server.core.term.rawValue, leader.high, leader.low] {
            hash = mix(hash ^ word)
        }
        return hash
    }

    /// The finaliser of SplitMix64 (Steele, Lea and Flood 2014): every bit of the input affects every bit of the
    /// result.
    private func mix(_ word: UInt64) -> UInt64 {
        var mixed = word &+ 0x9e37_79b9_7f4a_7c15
        mixed = (mixed ^ (mixed >> 30)) &* 0xbf58_476d_1ce4_e5b9
        mixed = (mixed ^ (mixed >> 27)) &* 0x94d0_49bb_1331_11eb
        return mixed ^ (mixed >> 31)
    }

    // MARK: Clusters that the other side does not share

    /// Omits the cluster of `server` from the digest of terms and leaders that pings to `peer` carry, for the duration
    /// of `KernelConfiguration.lateStartInterval`.
    package func markUnlisted(_ server: HostedServer, on peer: Peer) {
        guard server.sharingPeers.contains(where: { $0 === peer }) else { return }
        stopSharing(server, with: peer)
        peer.unlistedServers.insert(server, now + configuration.lateStartInterval)
    }

    /// Includes the cluster of `server` again in the digest of terms and leaders that pings to `peer` carry, if
    /// `exclude` had omitted the cluster.
    func readmit(_ server: HostedServer, on peer: Peer) {
        guard peer.unlistedServers.remove(server) else { return }
        if !server.sharingPeers.contains(where: { $0 === peer }) { startSharing(server, with: peer) }
    }

    /// Includes all temporarily omitted clusters again in the digest of terms and leaders that pings to `peer` carry.
    /// Called when the peer comes up, because the nodes then exchange their full lists of terms and leaders anyway.
    func readmitAll(on peer: Peer) {
        for server in peer.unlistedServers.servers { readmit(server, on: peer) }
    }

    /// Includes temporarily omitted clusters again in the digests of terms and leaders that pings carry, once their
    /// exclusion has expired. Also schedules another exchange of the full lists of terms and leaders.
    package func checkUnlistedServers() {
        for peer in peers where peer.isUp && !peer.unlistedServers.isEmpty {
            let due = zip(peer.unlistedServers.servers, peer.unlistedServers.notes).filter { $0.1 <= now }
            for (server, _) in due { readmit(server, on: peer) }
            if !due.isEmpty { exchangeLeaderships(with: peer) }
        }
    }
}

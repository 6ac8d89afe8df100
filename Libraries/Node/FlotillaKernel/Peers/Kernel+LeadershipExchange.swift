import FlotillaConsensus
import FlotillaFleet
import FlotillaStorage
import FlotillaWire

/// How two nodes make sure that they know the same terms and leaders of the clusters that they share. Every ping
/// carries a digest, a sum of hashes. Only if the digests keep differing do the nodes exchange lists. So an idle
/// cluster costs no bytes.
extension Kernel {
    /// After so many pings with different digests the lists are exchanged, even if the digests are still changing.
    private static let changingMismatchesMax = 10
    /// The pause after a list, for each cluster in it. Without a pause, long lists would delay the elections that make
    /// the digests differ, and so cause more lists. The answer to another node's list does not wait.
    private static let pausePerCluster = Duration.microseconds(200)
    /// A list of so many clusters fits into one packet, so it can't fill a link.
    private static let shortListMax = 20

    /// Compares the digest of a ping with this node's own.
    ///
    /// A single difference may only mean that a change is on its way. So do differences while the digests go on
    /// changing: when thousands of clusters elect leaders, lists of all of them would only be in the way.
    func compare(_ ping: PeerMessage.Ping, with peer: Peer) {
        if ping.digest == peer.digest, ping.count == UInt32(peer.sharedServers.count) {
            peer.digestMismatches = 0
            return
        }
        peer.digestMismatches += 1
        let last = peer.differingDigests
        peer.differingDigests = (peer.digest, ping.digest)
        let isChanging = last != peer.differingDigests
        if peer.digestMismatches >= (isChanging ? Self.changingMismatchesMax : 2) {
            exchangeLeaderships(with: peer)
        }
    }

    /// Exchanges the lists with a node, as soon as the pause after the last list has ended.
    func exchangeLeaderships(with peer: Peer) {
        peer.needsLeaderships = true
        exchangeLeadershipsIfDue(with: peer)
    }

    /// Starts an exchange that is needed, if the pause has ended and no long list is still on its way.
    func exchangeLeadershipsIfDue(with peer: Peer) {
        guard peer.needsLeaderships, peer.nextLeaderships <= now else { return }
        if let last = peer.lastLeaderships, !peer.pings.hasPassed(last) { return }
        peer.needsLeaderships = false
        peer.digestMismatches = 0
        sendLeaderships(to: peer, wantsAnswer: true)
    }

    /// Sends term and leader of every cluster that this node shares with another. The list includes clusters that are
    /// excluded from the digest: the other side may have excluded them only because this node did not list them.
    func sendLeaderships(to peer: Peer, wantsAnswer: Bool) {
        peer.counters.leadershipLists += 1
        var rest = peer.allSharedServers[...]
        peer.nextLeaderships = now + Self.pausePerCluster * rest.count
        if rest.count > Self.shortListMax { peer.lastLeaderships = peer.pings.mark }
        repeat {
            let page = rest.prefix(Limits.clustersPerPage)
            rest = rest.dropFirst(page.count)
            let message = PeerMessage.Leaderships(
                wantsAnswer: wantsAnswer && rest.isEmpty, isLast: rest.isEmpty, clusters: page.map(\.belief))
            send(.leaderships(message), to: peer)
        } while !rest.isEmpty
    }

    func receive(_ page: PeerMessage.Leaderships, from peer: Peer) {
        // The node may come up or go down between two pages. A list without some of them would show members as missing.
        peer.listed.formUnion(page.clusters.lazy.map(\.server))
        let listed = page.isLast ? peer.listed : []
        if page.isLast { peer.listed.removeAll() }
        // Nothing else is taken from a node that is down. Both sides send their lists again once it is up.
        guard peer.isUp else { return }
        for belief in page.clusters {
            guard let server = servers[belief.cluster] else { continue }
            if hasOtherHistory(belief, than: server) { continue }
            server.noteSender(belief.server, on: peer)
            readmit(server, on: peer)
            markMemberUp(belief.server, of: server, on: peer)
            step(server, .peerState(belief.server, term: belief.term, leader: belief.leader))
        }
        sendClusterEnds(of: page.clusters.map(\.cluster), to: peer)
        guard page.isLast else { return }
        for server in peer.sharedServers.servers
        where !server.members.contains(where: { $0.peer === peer && listed.contains($0.uid) }) {
            memberIsNotListed(of: server, on: peer)
        }
        if page.wantsAnswer { sendLeaderships(to: peer, wantsAnswer: false) }
    }

    /// Whether a member has joined another one that has gone on alone, as a server here has. That server does not know it,
    /// and would tell it that it was removed.
    private func hasOtherHistory(_ belief: PeerMessage.Leaderships.Cluster, than server: HostedServer) -> Bool {
        if belief.history != nil, History(of: server.core).isRival(belief) { return true }
        // Members that were left behind must be told. Nodes of the first release understand nothing else.
        guard !server.leftBehind.isEmpty, !server.leftBehind.contains(where: { $0.uid == belief.server }) else {
            return false
        }
        // Nobody has joined this server since it has gone on alone, so it has removed nobody either.
        let isStillAlone =
            server.core.configuration.member(server.uid) != nil
            && Self.skipsTerms(server.core.logTerms, at: server.core.configurationIndex)
        return isStillAlone || server.leftBehind.contains { $0.uid == belief.leader }
    }

    /// A member has sent something, so it is there, whatever its node has said before: it may have been started since.
    @inline(never)
    func markMemberUp(_ uid: ServerUID, of server: HostedServer, on peer: Peer) {
        let wasUp = server.core.isUp(uid)
        guard peer.isUp, !wasUp || server.lostMembers.contains(uid),
            server.members.contains(where: { $0.uid == uid && $0.peer === peer })
        else { return }
        // Its disk may have refused a read at the last start, but not at this one. All members on a node count as up as
        // soon as the node does, so that does not show which of them are lost.
        server.lostMembers.removeAll { $0 == uid }
        if !wasUp { step(server, .peerUp(uid)) }
    }

    /// Another node does not host a server that this one has sent a message to.
    ///
    /// If a member should be there, the lists are exchanged. The digests may be the same although the other node hosts
    /// another server of the cluster.
    func memberIsMissing(_ uid: ServerUID, of cluster: ClusterID, on peer: Peer) {
        guard let server = servers[cluster] else { return }
        let wasUp = server.core.isUp(uid)
        step(server, .peerDown(uid))
        guard wasUp, server.members.contains(where: { $0.uid == uid && $0.peer === peer }) else { return }
        exchangeLeaderships(with: peer)
    }

    /// Another node should have a member of a cluster, but its list does not name it. Most likely the node has missed
    /// the start, or its server does not know that the one here is a member.
    ///
    /// The cluster is excluded from the digest for a while. Otherwise both sides would send their lists for ever.
    private func memberIsNotListed(of server: HostedServer, on peer: Peer) {
        for member in server.members where member.peer === peer {
            step(server, .peerDown(member.uid))
            invite(member.uid, of: server, on: peer)
        }
        exclude(server, on: peer)
    }
}

extension HostedServer {
    /// The server's line in a list of leaderships.
    var belief: PeerMessage.Leaderships.Cluster {
        var line = PeerMessage.Leaderships.Cluster(
            cluster: clusterID, server: uid, term: core.term, leader: core.leader)
        line.history = History(of: core).id
        return line
    }
}

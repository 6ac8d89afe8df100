import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Ensures that two nodes agree on the terms and leaders of the clusters that they share. Every ping carries a digest,
/// which is a sum of one hash for each shared cluster. The nodes exchange full lists of terms and leaders only if the
/// digests keep differing. An idle cluster therefore causes no network traffic.
extension Engine {
    /// The number of consecutive pings with mismatched digests after which the nodes exchange their leadership lists,
    /// even if the digests are still changing.
    private static let changingMismatchesMax = 10
    /// The pause after sending a peer the list of terms and leaders of the shared clusters, for each cluster in the
    /// list. Without a pause, long lists would delay running elections, so the nodes would keep disagreeing and send
    /// more lists. A response to the peer's list does not wait for the pause.
    private static let pausePerCluster = Duration.microseconds(200)
    /// The maximum number of clusters for which a list of terms and leaders fits into one packet, and therefore cannot
    /// saturate a connection.
    private static let shortListMax = 20
    /// The additional pause after a long list, in round trips, so that lists take little of a congested connection.
    private static let roundTripsPerList = 16

    /// Compares the digest in a ping with this node's digest for the peer, and exchanges leadership lists if the
    /// mismatch persists.
    ///
    /// A single mismatch may only mean that a message is in transit. Mismatches are tolerated for longer while the
    /// digests keep changing, because full lists would only delay the elections when thousands of clusters elect
    /// leaders.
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

    /// Schedules an exchange with `peer` of the terms and leaders of all shared clusters (the leadership lists). The
    /// exchange starts as soon as the pause after the previous list has ended.
    func exchangeLeaderships(with peer: Peer) {
        peer.needsLeaderships = true
        exchangeLeadershipsIfDue(with: peer)
    }

    /// Starts a scheduled exchange of leadership lists, if the pause after the previous list has ended and no long list
    /// is still in transit.
    func exchangeLeadershipsIfDue(with peer: Peer) {
        guard peer.needsLeaderships, peer.isUp, peer.nextLeaderships <= now else { return }
        if let last = peer.lastLeaderships {
            let pause = roundTrip(to: peer) * Self.roundTripsPerList
            guard peer.pings.hasPassed(last), peer.nextLeaderships + pause <= now else { return }
        }
        peer.needsLeaderships = false
        peer.digestMismatches = 0
        sendLeaderships(to: peer, wantsAnswer: true)
    }

    /// Sends `peer` the term and leader of every cluster that the two nodes share. The list includes the clusters that
    /// are excluded from the digest, because the peer may have excluded them only because this node did not list them.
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
        // Collect every page even while the peer is considered down. The peer's status can change between pages, and an
        // incomplete list would make members appear to be missing.
        peer.listed.formUnion(page.clusters.lazy.map(\.server))
        let listed = page.isLast ? peer.listed : []
        if page.isLast { peer.listed.removeAll() }
        // Do not process the list further while the peer is considered down. The nodes exchange their lists again when
        // the peer comes up.
        guard peer.isUp else { return }
        for belief in page.clusters {
            guard let server = servers[belief.cluster] else { continue }
            if delegate.hasOtherHistory(belief, than: server) { continue }
            server.noteSender(belief.server, on: peer)
            readmit(server, on: peer)
            markMemberUp(belief.server, of: server, on: peer)
            step(server, .peerState(belief.server, term: belief.term, leader: belief.leader))
        }
        delegate.peer(peer, hasListed: page.clusters.map(\.cluster))
        guard page.isLast else { return }
        for server in peer.sharedServers.servers
        where !server.members.contains(where: { $0.peer === peer && listed.contains($0.uid) }) {
            memberIsNotListed(of: server, on: peer)
        }
        if page.wantsAnswer { sendLeaderships(to: peer, wantsAnswer: false) }
    }

    /// Marks the remote member `uid` as up because it has sent a message. This overrides earlier reports from its node,
    /// because the member may have been started since then.
    @inline(never)
    package func markMemberUp(_ uid: ServerUID, of server: HostedServer, on peer: Peer) {
        guard peer.isUp, server.members.contains(where: { $0.uid == uid && $0.peer === peer }) else { return }
        delegate.memberIsRunning(uid, of: server)
        if !server.core.isUp(uid) { step(server, .peerUp(uid)) }
    }

    /// Handles a report from `peer` that it does not host the member `uid`, to which this node has sent a message.
    ///
    /// If the member was expected on the peer, the nodes exchange leadership lists. The digests alone may not reveal
    /// the problem, because they also match if the peer hosts a different member of the same cluster.
    func memberIsMissing(_ uid: ServerUID, of cluster: ClusterID, on peer: Peer) {
        guard let server = servers[cluster] else { return }
        let wasUp = server.core.isUp(uid)
        step(server, .peerDown(uid))
        guard wasUp, server.members.contains(where: { $0.uid == uid && $0.peer === peer }) else { return }
        exchangeLeaderships(with: peer)
    }

    /// Handles a member that should be on `peer` but is missing from the peer's leadership list. Usually the peer
    /// missed the cluster's creation, or the peer's member does not know that `server` belongs to the cluster.
    ///
    /// The cluster is temporarily excluded from the digest. Otherwise the two nodes would exchange lists forever.
    private func memberIsNotListed(of server: HostedServer, on peer: Peer) {
        for member in server.members where member.peer === peer {
            step(server, .peerDown(member.uid))
            delegate.memberIsNotListed(member.uid, of: server, on: peer)
        }
        markUnlisted(server, on: peer)
    }
}

extension HostedServer {
    /// This member's entry in a leadership list, which contains the term and leader that the member knows.
    package var belief: PeerMessage.Leaderships.Cluster {
        var line = PeerMessage.Leaderships.Cluster(
            cluster: clusterID, server: uid, term: core.term, leader: core.leader)
        line.history = core.historyID
        return line
    }
}

extension HostedServer {
    package var stray: Stray { Stray(cluster: clusterID, server: uid, term: core.term, history: core.historyID) }
}

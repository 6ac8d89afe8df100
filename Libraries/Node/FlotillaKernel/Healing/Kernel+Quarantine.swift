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
        if !server.mayComeBack { engine.write(.serverLost(server.uid)) }
        log(.serverLost(server.uid, server.creation?.id, reason: reason))
    }

    /// Sends `peer` the list of this node's members in the `lost` state, so that their leaders replace them.
    func sendLostServers(to peer: Peer) {
        for page in servers.lost.map(\.uid).pages(of: Limits.clustersPerPage) {
            engine.send(.serversLost(page), to: peer)
        }
    }

    /// Tells `peer` that the member `uid` is deleted or in the `lost` state on this node, so that the leader replaces
    /// the member.
    func sendLostServer(_ uid: ServerUID, to peer: Peer) {
        // First tell the peer which members a shrink has excluded, so that an excluded member does not try to replace
        // the lost member.
        if let cluster = servers[lost: uid]?.creation?.clusterID { sendExclusions(to: peer, of: cluster) }
        engine.send(.serversLost([uid]), to: peer)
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
        engine.releaseLogFiles()
    }

    // MARK: On other nodes

    /// Handles a peer's report that its members `servers` are lost, and schedules their replacement. The members may
    /// belong to many clusters.
    func receiveLostServers(_ servers: [ServerUID], from peer: Peer) {
        guard peer.isUp else { return }
        let all = Set(servers)
        for server in peer.allSharedServers {
            for member in server.core.configuration.members where member.nodeID == peer.id && all.contains(member.uid) {
                engine.step(server, .peerDown(member.uid))
                server.fleet.unusable.noteLoss(of: member.uid)
                scheduleRepair(in: server)
            }
        }
    }

    /// Makes healing examine the cluster of `server` soon, because a member has become unusable.
    func scheduleRepair(in server: HostedServer) {
        engine.resumeVisits(to: server)
        if server.core.role == .leader { healingThrottle.setWaiting(true, server.clusterID) }
    }

    /// Forgets the unusable members whose removal is committed, and asks their nodes to start the replacements. A node
    /// must not be asked earlier, because it deletes the old member.
    func forgetReplacedMembers(of server: HostedServer) {
        guard !server.fleet.unusable.isEmpty else { return }
        let (latest, committed) = (server.core.configuration, server.core.committedConfiguration)
        guard
            server.fleet.unusable.update(at: now, hasLeft: { latest.member($0) == nil && committed.member($0) == nil }),
            server.core.role == .leader
        else { return }
        for member in server.core.peerOverview where member.match == .zero {
            if let peer = server.peer(of: member.uid), peer.isUp { invite(member.uid, of: server, on: peer) }
        }
    }
}

import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Starts a member at the request of another node, which is either the coordinator of a new cluster or a node of a
/// running cluster that lacks the member.
extension Kernel {
    /// Handles a peer's request to host a member. The reply is sent once the member's creation record is durable, or
    /// immediately if the request is rejected.
    func start(_ request: PeerMessage.StartServer, for peer: Peer, correlation: UInt64) {
        do {
            let isNew = servers[request.cluster] == nil
            let server = try createServer(request)
            if isNew { server.fleet.isStartedByOthers = true }
            guard durableStarts[server.uid] != nil, let link = peer.link else {
                return replyToStart(request.cluster, refusal: nil, to: peer, correlation: correlation)
            }
            durableStarts[server.uid]?.removeAll { $0.link == link.id }
            durableStarts[server.uid]?.append(
                RequestTicket(link: link.id, correlation: correlation, deadline: now))
        } catch {
            replyToStart(request.cluster, refusal: error, to: peer, correlation: correlation)
            if !sendClusterEnds(of: [request.cluster], to: peer) { sendLostMember(of: request, to: peer) }
            if request.joining != nil, let server = servers[request.cluster] {
                sendBelief(of: server, to: peer)
            }
        }
    }

    /// Tells a leader about an old member that prevents a new member from starting on this node. The old member may
    /// have missed its removal, because the nodes of all members that it knows have failed. The leader responds by
    /// notifying it of the removal.
    private func sendBelief(of server: HostedServer, to peer: Peer) {
        engine.send(
            .leaderships(PeerMessage.Leaderships(wantsAnswer: false, isLast: false, clusters: [server.belief])),
            to: peer)
    }

    /// Tells `peer` that the requested member was deleted or is `lost` on this node, so that the leader replaces the
    /// member. The report is repeated because an earlier replacement may have been overwritten before it was committed.
    private func sendLostMember(of request: PeerMessage.StartServer, to peer: Peer) {
        let members = request.joining.map { [$0.member] } ?? request.initial.members
        guard let uid = members.first(where: { $0.nodeID == identity.id })?.uid, wasHosted(uid) else {
            return
        }
        sendLostServer(uid, to: peer)
    }

    private func replyToStart(_ cluster: ClusterID, refusal: FlotillaError?, to peer: Peer, correlation: UInt64) {
        let reply = PeerMessage.StartServerReply(cluster: cluster, refusal: refusal)
        engine.send(.startServerReply(reply), correlation: correlation, to: peer)
    }

    /// Replies to all nodes and clients that requested a new member. Called when the member's creation record has
    /// become durable.
    func serverIsDurable(_ uid: ServerUID) {
        guard let tickets = durableStarts.removeValue(forKey: uid), let server = servers[uid] else { return }
        let cluster = server.creation.clusterID
        for ticket in tickets {
            guard let peer = engine.links[ticket.link]?.peer else {
                engine.respond(.done, to: ticket)
                continue
            }
            replyToStart(cluster, refusal: nil, to: peer, correlation: ticket.correlation)
        }
        // Process the member again, because the name check before its first election may be waiting for this record.
        engine.markDirty(server)
        startSucceeded(cluster, on: identity.id)
        progress(cluster)
    }
}

import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// How a node starts a member when another node asks for it: the coordinator of a new cluster, or a running cluster
/// that lacks the member.
extension Kernel {
    /// Another node asks this one to host a member. It gets its answer once the member's record is durable.
    func start(_ request: PeerMessage.StartServer, for peer: Peer, correlation: UInt64) {
        do {
            let isNew = servers[request.cluster] == nil
            let server = try createServer(request)
            if isNew { server.isStartedByOthers = true }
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

    /// Tells a leader about the old member that this node still hosts, where a new one was to be started. The old
    /// member may not know that it was removed, since the nodes of all members that it knows are gone. The leader tells
    /// it then.
    private func sendBelief(of server: HostedServer, to peer: Peer) {
        send(
            .leaderships(PeerMessage.Leaderships(wantsAnswer: false, isLast: false, clusters: [server.belief])),
            to: peer)
    }

    /// Tells another node that the requested member was deleted or lost here, so that a leader replaces it. The leader
    /// may have done so before, and then lost that change of members again.
    private func sendLostMember(of request: PeerMessage.StartServer, to peer: Peer) {
        let members = request.joining.map { [$0.member] } ?? request.initial.members
        guard let uid = members.first(where: { $0.nodeID == identity.id })?.uid, wasHosted(uid) else {
            return
        }
        sendLostServer(uid, to: peer)
    }

    private func replyToStart(_ cluster: ClusterID, refusal: FlotillaError?, to peer: Peer, correlation: UInt64) {
        let reply = PeerMessage.StartServerReply(cluster: cluster, refusal: refusal)
        send(.startServerReply(reply), correlation: correlation, to: peer)
    }

    /// The record of a new server is durable: everybody who has asked for the server gets an answer.
    func serverIsDurable(_ uid: ServerUID) {
        guard let tickets = durableStarts.removeValue(forKey: uid), let server = servers[uid] else { return }
        let cluster = server.creation.clusterID
        for ticket in tickets {
            guard let peer = links[ticket.link]?.peer else {
                respond(.done, to: ticket)
                continue
            }
            replyToStart(cluster, refusal: nil, to: peer, correlation: ticket.correlation)
        }
        // It may be waiting at the gate for this.
        markDirty(server)
        startSucceeded(cluster, on: identity.id)
        progress(cluster)
    }
}

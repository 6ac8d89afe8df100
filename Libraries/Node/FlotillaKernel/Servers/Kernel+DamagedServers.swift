import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Damaged servers: their snapshot or their state is wrong for good, but they still know their term, their vote and the end
/// of their log.
///
/// Such a server can't know whether its cluster can do without it. So it votes and stores entries until its removal is
/// committed, and only asks its leader to replace it. Its node deletes it when the leader asks for the new member.
extension Kernel {
    /// How often a damaged server asks.
    private static let requestInterval = Duration.milliseconds(500)
    /// How long a request counts. The server may have become whole since.
    private static let requestLifetime = Duration.seconds(5)

    // MARK: On this node

    /// Has a server ask its leader for a replacement, until it gets one.
    func requestReplacement(of server: HostedServer, because reason: String) {
        guard server.nextReplacementRequest == nil else { return }
        server.nextReplacementRequest = now
        trackTimeouts(of: server)
        output.events.append(.serverDamaged(server.creation.id, reason: reason))
    }

    /// Whether the leader may replace a server with a new member on this node.
    func awaitsReplacement(_ server: HostedServer) -> Bool { server.nextReplacementRequest != nil || isStarved(server) }

    /// Sends the request of a damaged server when it is due.
    func repeatReplacementRequest(of server: HostedServer) {
        guard let time = server.nextReplacementRequest, time <= now, let leader = server.core.leader,
            let peer = server.members.first(where: { $0.uid == leader })?.peer, peer.features.acceptsReplacementRequests
        else { return }
        server.nextReplacementRequest = now + Self.requestInterval
        let address = ConsensusAddress(cluster: server.creation.clusterID, sender: server.uid, target: leader)
        send(.replacement(Replacement(address: address, isGranted: false)), to: peer)
    }

    // MARK: On the leader's node

    /// A member asks this node's leader to replace it.
    func receive(_ replacement: Replacement, from peer: Peer) {
        guard !replacement.isGranted, let (server, member) = server(addressedBy: replacement.address, from: peer),
            server.core.role == .leader
        else { return }
        scheduleReplacement(of: member.uid, in: server)
    }

    /// Has a leader replace a running member as soon as that is safe.
    func scheduleReplacement(of member: ServerUID, in server: HostedServer) {
        server.damagedMembers.removeAll { $0.uid == member }
        server.damagedMembers.append((member, now + Self.requestLifetime))
        addToRepairs(server)
    }

    /// The damaged members that a leader may replace now. It must be able to bring a new member up itself, and replaces
    /// one at a time.
    func damagedMembersToReplace(of server: HostedServer) -> [ServerUID] {
        guard !server.damagedMembers.isEmpty, !server.cannotServe, !server.isApplyStalled,
            server.nextReplacementRequest == nil, !hasMemberCatchingUp(in: server)
        else { return [] }
        return server.damagedMembers.map(\.uid).sorted()
    }

    /// The server that a message is for, and its sender, if that is a member on the node which has sent it.
    func server(addressedBy address: ConsensusAddress, from peer: Peer) -> (HostedServer, sender: Member)? {
        guard peer.isUp, let server = servers[address.target], server.creation.clusterID == address.cluster,
            let member = server.core.configuration.member(address.sender), member.nodeID == peer.id
        else { return nil }
        return (server, member)
    }
}

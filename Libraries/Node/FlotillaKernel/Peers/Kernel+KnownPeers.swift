import FlotillaStorage
import FlotillaWire

/// Finds and adds entries in the table of known nodes.
extension Kernel {
    /// The node with a name; added with the address if none is known.
    @discardableResult
    func findOrAddPeer(named name: NodeName, at address: NodeAddress) -> Peer {
        if let peer = peers.first(where: { $0.name == name }) { return peer }
        let peer = Peer(name: name, address: address, configuration: configuration, now: now)
        peers.append(peer)
        return peer
    }

    /// Of several nodes that have had a name, one after the other: the connected node, or the last node that was heard
    /// since this node's start. `nil` if none was.
    func lastHeard(of namesakes: [Peer]) -> Peer? {
        namesakes.first { $0.link != nil } ?? namesakes.last { $0.counters.framesReceived > 0 }
    }

    /// Adds a node that was known before the restart.
    func restorePeer(_ known: KnownPeer) {
        let peer =
            peersByID[known.nodeID]
            ?? Peer(
                name: known.name, address: known.address, configuration: configuration, now: now)
        if peersByID[known.nodeID] == nil { peers.append(peer) }
        peer.id = known.nodeID
        peer.address = known.address
        // Earlier versions have recorded incarnations that no node can reach. The node's real count must not seem too
        // low for ever.
        if known.incarnation.rawValue <= Limits.position { peer.incarnation = known.incarnation }
        if known.start > 0 { peer.start = Hello.Start(number: known.start) }
        peersByID[known.nodeID] = peer
    }

    /// The node that hosts a member; added with the member's address if it is not known. `nil` for this node and for
    /// forgotten ones.
    func peer(hosting member: Member) -> Peer? {
        // The first configuration of a cluster may name nodes that were forgotten since.
        if let peer = peersByID[member.nodeID] { return peer }
        if member.nodeID == identity.id || mark(of: member.nodeID) == .forgotten { return nil }
        noteNode(of: member)
        return findOrAddPeer(member.nodeID, named: member.id.node, at: member.address)
    }

    /// The node with an identity: a known one, or one that was known by name only, or a new one.
    func findOrAddPeer(_ id: NodeID, named name: NodeName, at address: NodeAddress) -> Peer {
        if let peer = peersByID[id] { return peer }
        let peer: Peer
        if let named = peers.first(where: { $0.name == name && $0.id == nil }) {
            peer = named
            if peer.address != address { (peer.seedAddress, peer.address) = (peer.address, address) }
        } else {
            peer = Peer(name: name, address: address, configuration: configuration, now: now)
            peers.append(peer)
        }
        peer.id = id
        peersByID[id] = peer
        return peer
    }
}

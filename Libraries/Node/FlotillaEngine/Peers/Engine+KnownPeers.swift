import FlotillaStorage
import FlotillaWire

/// Finds and adds entries in the table of known nodes.
extension Engine {
    /// Returns the first peer named `name`, or adds a peer with the given address if there is none.
    @discardableResult
    package func findOrAddPeer(named name: NodeName, at address: NodeAddress) -> Peer {
        if let peer = peers.first(where: { $0.name == name }) { return peer }
        let peer = Peer(name: name, address: address, configuration: configuration, now: now)
        peers.append(peer)
        return peer
    }

    /// Selects the most likely current node among peers that had the same name in succession. Returns the connected
    /// peer, or else the last peer that has sent a frame since this node started, or else `nil`.
    package func lastHeard(of duplicates: [Peer]) -> Peer? {
        duplicates.first { $0.link != nil } ?? duplicates.last { $0.counters.framesReceived > 0 }
    }

    /// Adds a peer from a record that was saved before this node restarted.
    package func restorePeer(_ known: KnownPeer) {
        let peer =
            peersByID[known.nodeID]
            ?? Peer(
                name: known.name, address: known.address, configuration: configuration, now: now)
        if peersByID[known.nodeID] == nil { peers.append(peer) }
        peer.id = known.nodeID
        peer.address = known.address
        // Ignore an impossibly high incarnation number, which earlier releases could record. Otherwise the peer's real
        // incarnation would appear outdated forever.
        if known.incarnation.rawValue <= Limits.position { peer.incarnation = known.incarnation }
        if known.start > 0 { peer.start = Hello.Start(number: known.start) }
        peersByID[known.nodeID] = peer
    }

    /// Returns the peer that hosts `member`, and adds the peer with the member's address if necessary. Returns `nil` if
    /// the member is on this node or on a forgotten node.
    func peer(hosting member: Member) -> Peer? {
        // Check below whether the member's node was removed with `node forget`, because the member may come from a
        // cluster's initial configuration, which can be outdated.
        if let peer = peersByID[member.nodeID] { return peer }
        guard member.nodeID != identity.id, delegate.admitNode(of: member) else { return nil }
        return findOrAddPeer(member.nodeID, named: member.id.node, at: member.address)
    }

    /// Returns the peer with the node ID `id`. If the ID is unknown, assigns it to a peer that was known only by name,
    /// or adds a new peer.
    package func findOrAddPeer(_ id: NodeID, named name: NodeName, at address: NodeAddress) -> Peer {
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

    /// Adds a node from the `peers` setting, or the address from that setting to a known node.
    package func addSeed(named name: NodeName, at address: NodeAddress) {
        let peer = findOrAddPeer(named: name, at: address)
        if peer.address != address { peer.seedAddress = address }
    }

    /// Tries to connect to a peer at the next periodic check, and includes `address` in the attempts.
    package func dialSoon(_ peer: Peer, at address: NodeAddress) {
        if peer.address != address { peer.seedAddress = address }
        peer.nextDial = now
    }

    /// Sets the connected peers that are dialled until they have been reached at their advertised addresses.
    package func verifyAddresses(of unverified: [Peer]) {
        for peer in peers { peer.isToBeReached = false }
        for peer in unverified { peer.isToBeReached = !peer.wasReached }
    }

    package func note(_ willingness: Willingness, of peer: Peer) { peer.willingness = willingness }

    /// Forgets a peer, which must have no connection.
    package func remove(_ peer: Peer) {
        precondition(peer.link == nil, "\(peer.name) is still connected")
        if let id = peer.id { peersByID[id] = nil }
        for server in servers {
            server.members.removeAll { $0.peer === peer }
            server.unknownSenders = server.unknownSenders.filter { $0.value !== peer }
            server.sharingPeers.removeAll { $0 === peer }
        }
        peers.removeAll { $0 === peer }
    }
}

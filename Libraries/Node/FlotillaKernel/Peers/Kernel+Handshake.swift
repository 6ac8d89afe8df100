import FlotillaStorage
import FlotillaWire

/// Which nodes there are, and which of them is at the other end of a connection. A node that runs on an old copy of its
/// data directory is kept out.
extension Kernel {
    // MARK: Known nodes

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

    // MARK: Hello

    /// Why a node that has sent a hello may not connect; `nil` if it may.
    func refusal(of node: Hello.Node, _ start: Hello.Start) -> FlotillaError? {
        if node.id == identity.id { return FlotillaError(.refused, "this is node \(identity.name) itself") }
        if node.name == identity.name {
            return FlotillaError(.refused, "another node is named \(identity.name) too: \(node.id) at \(node.address)")
        }
        guard let known = peersByID[node.id] else {
            guard roster[node.id] == nil, roster.nodes.count >= Limits.rosterNodes else { return nil }
            return FlotillaError(.refused, "a fleet can have had \(Limits.rosterNodes) data directories at most")
        }
        guard node.name == known.name else {
            return FlotillaError(
                .refused, "node \(node.name) has the ID \(node.id), which belongs to node \(known.name)")
        }
        if node.incarnation < known.incarnation {
            return FlotillaError(
                .refused,
                "node \(node.name) was started \(known.incarnation) times before and now says \(node.incarnation): "
                    + "its data directory is an old copy")
        }
        guard let sign = known.signOfOldCopy(node.incarnation, start) else { return nil }
        // The node goes on dialling, but its start is reported once. A start that was accepted before is not added to
        // the refused ones, so nobody can have it refused by claiming its number.
        if start.number == known.start?.number || known.refusedStarts.insert(start.number).inserted {
            output.events.append(.peerHasForgotten(node.name, sign: sign))
        }
        return FlotillaError(
            .refused,
            """
            node \(node.name) has lost data that it had acknowledged, since its data directory is an old copy: \(sign)
            """)
    }

    /// Both sides have sent a hello and accept each other. Uses the connection, or closes it if another one is in use.
    ///
    /// - Parameter willingness: as the node has said it with its roster; `nil` for a node of an earlier release.
    func finishHandshake(
        with node: Hello.Node, _ start: Hello.Start, willingness: Willingness?, on link: Link, dialled: Peer?
    ) {
        updateRoster(with: Roster.Node(node))
        let peer = findOrAddPeer(node.id, named: node.name, at: node.address)
        // The disk is there, whatever was said. A node with a roster corrects that itself.
        if willingness == nil, let row = roster[node.id], row.mark == .replaced { setMark(.active, of: row) }
        // If another node answers at the address, the attempt has failed for the node that was dialled. So it is not
        // dialled again at once.
        if let dialled { dialEnded(dialled, failed: dialled !== peer) }
        let isNew = node.incarnation > peer.incarnation
        if isNew {
            // The process of the earlier incarnation has ended, even if its connection is still open. Only a new
            // incarnation can have another address.
            if let old = peer.link { drop(old, of: peer, reason: "it was started again") }
            peer.incarnation = node.incarnation
            peer.address = node.address
            peer.machines.removeAll()
            peer.program = nil
            peer.emptyNodes.removeAll()
            peer.wasReached = false
        }
        if dialled === peer { (peer.wasReached, peer.isToBeReached) = (true, false) }
        if isNew || peer.start == nil {
            output.records.append(
                .peer(
                    KnownPeer(
                        nodeID: node.id, name: node.name, address: node.address, incarnation: node.incarnation,
                        start: start.number)))
        }
        (peer.hasRoster, peer.willingness) = (willingness != nil, willingness ?? .willing)
        if peer.hasRoster { peer.deletions.answers = true }
        peer.refusalOfStranger = nil
        peer.start = start
        peer.lastBatch = max(peer.lastBatch, start.lastBatch)
        link.role = .peer(peer)
        // A silent connection must not keep a new one out.
        if let silent = peer.link, !peer.isUp { drop(silent, of: peer, reason: "it has connected again") }
        if peer.link == nil {
            establish(link, of: peer)
        } else if identity.id < node.id || !peer.standby.isEmpty {
            // Both nodes have dialled. Only the one with the lower identity closes a connection, or each might close
            // the one that the other uses.
            close(link)
        } else {
            peer.standby.append(link)
        }
    }
}

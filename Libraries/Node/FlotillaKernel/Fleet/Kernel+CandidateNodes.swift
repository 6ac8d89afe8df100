import FlotillaConsensus
import FlotillaFleet
import FlotillaStorage
import FlotillaWire

/// Handles nodes that start under a known name with a different data directory.
///
/// Each node name has one current data directory, and any other directory with that name is a *candidate*. A candidate
/// cannot connect while the current directory's node is up, receives no members, and is not ready. It becomes current
/// when the other directory is marked as replaced.
extension Kernel {
    func isCandidate(_ disk: NodeID) -> Bool { rosterBook.summary.candidates.contains(disk) }

    /// Returns the roster row of a running node with this name whose data directory the fleet has not accepted yet, or
    /// `nil` if there is none. The result may be this node.
    func candidateUp(named name: NodeName) -> Roster.Node? {
        roster.nodes.first { deadNodeDetector.isUp($0.id) && isCandidate($0.id) && $0.name == name }
    }

    /// Resolves a node name to the ID of its current data directory and to its address.
    ///
    /// - Parameter orPlaceholder: whether to return a placeholder ID for a configured node that has never connected. The
    ///   roster marks the placeholder as replaced, so the real node receives the member when it connects.
    func findNode(_ name: NodeName, orPlaceholder: Bool = false) throws(FlotillaError) -> (NodeID, NodeAddress) {
        if name == identity.name { return (identity.id, identity.address) }
        let peer =
            founding.tracksDiskGenerations
            ? roster.currentDisk(of: name).flatMap { peersByID[$0.id] } : try guessPeer(named: name)
        if let peer, let id = peer.id { return (id, peer.address) }
        guard orPlaceholder, unmetPeers.contains(name), let peer = peers.first(where: { $0.name == name }) else {
            throw neverMet(name)
        }
        return (NodeID(placeholderFor: name), peer.address)
    }

    /// Resolves a node name like `findNode`, but prefers a running node whose data directory the fleet has not accepted
    /// yet. `Eligibility` decides whether that node may host a member.
    func findConnectedNode(_ name: NodeName) throws(FlotillaError) -> (NodeID, NodeAddress) {
        guard let candidate = candidateUp(named: name) else { return try findNode(name) }
        return (candidate.id, candidate.address)
    }

    func neverMet(_ name: NodeName) -> FlotillaError {
        FlotillaError(.unreachable, "node \(identity.name) has never heard from a node named \(name)")
    }

    /// Throws if this node is a candidate: the fleet has not accepted its data directory as the current directory for
    /// the node's name.
    func checkOwnDisk() throws(FlotillaError) {
        if isCandidate(identity.id) { throw Eligibility.Obstacle.candidate.error(on: identity.name) }
    }

    /// Gives this data directory the highest generation among all data directories with the same node name, so that a
    /// directory that is created later cannot displace it. Does nothing while another directory with the name may still
    /// host members.
    func raiseGenerationIfDue() {
        guard founding.tracksDiskGenerations, ownRow.mark.mayHaveServers else { return }
        let others = roster.nodes.filter { $0.name == identity.name && $0.id != identity.id }
        let highest = others.map(\.facts.generation).max() ?? 0
        guard ownRow.facts.generation <= highest, !others.contains(where: \.mark.mayHaveServers) else { return }
        updateOwnRow { $0.facts.generation = min(highest + 1, Limits.position) }
    }

    /// Disconnects duplicate nodes, so that only one data directory per node name stays connected. The name's current
    /// data directory is preferred.
    func dropCandidates() {
        guard founding.tracksDiskGenerations else { return }
        let up = Dictionary(grouping: peers.filter(\.isUp), by: \.name)
        for peer in peers {
            guard let link = peer.link, let duplicates = up[peer.name], duplicates.contains(where: { $0 !== peer })
            else {
                continue
            }
            let current = roster.currentDisk(of: peer.name)?.id
            guard peer.id != current, duplicates[0] !== peer || duplicates.contains(where: { $0.id == current }) else {
                continue
            }
            engine.drop(link, of: peer, reason: "another disk has its name")
        }
    }

    func refusal(ofCandidate node: Hello.Node) -> FlotillaError {
        FlotillaError(
            .refused,
            """
            node \(node.name) at \(node.address) is refused, because a node with another data directory is running \
            under its name: stop it
            """
        )
    }

    /// Disconnects all clients, and rejects new client connections until `helloPatience` has elapsed or a peer
    /// connects.
    ///
    /// Called when a peer has rejected this node because another node with the same name is running on a different data
    /// directory. Clients cannot tell the two nodes apart, and would otherwise treat this node as the current one.
    func shutOut() {
        shutOutUntil = now + configuration.helloPatience
        for link in engine.links.all where link.isFromClient {
            engine.refuseConnection(link, refusal(ofCandidate: identity), sendsError: true)
        }
    }
}

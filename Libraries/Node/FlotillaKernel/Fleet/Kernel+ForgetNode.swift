import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Implements `node forget`, which removes a node from the fleet permanently. Only an operator can know that a node
/// will never return. Until then, this node keeps dialling and listing the node, and retains the records of deleted
/// clusters for it.
///
/// A node name may have had several data directories, each with its own node ID, and the node may be running on the
/// latest directory. The fleet therefore forgets node IDs and not names. A node that returns with a forgotten ID is not
/// allowed to connect.
extension Kernel {
    /// The maximum number of cluster names to list in an error message.
    private static let namedClusters = 10

    /// Returns the known IDs of the node `name` that are not up, or an error if there is no such ID.
    func identitiesToForget(of name: NodeName) -> ClientResponse {
        let known = peers.filter { $0.name == name && $0.id?.isPlaceholder == false }
        let gone = known.filter { !$0.isUp }.compactMap(\.id)
        if known.isEmpty, name != identity.name, wasMet(name) {
            return .error(FlotillaError(.invalidArgument, "node \(name) was already removed from the fleet"))
        }
        guard gone.isEmpty else { return .identities(gone) }
        let isUp = name == identity.name || !known.isEmpty
        let reason =
            isUp
            ? "node \(name) is up: stop it permanently first" : "node \(identity.name) has never met a node \(name)"
        return .error(FlotillaError(.invalidArgument, reason))
    }

    /// Removes the given IDs of the node `name` from the fleet, unless one of the IDs is up or still has cluster
    /// members.
    ///
    /// - Parameter isTrial: Whether to perform only the checks, without removing anything.
    func forgetNode(_ name: NodeName, _ nodes: [NodeID], isDryRun: Bool, _ ticket: RequestTicket) {
        if let refusal = refusalToForget(name, nodes) { return engine.respond(.error(refusal), to: ticket) }
        guard !isDryRun else { return engine.respond(.done, to: ticket) }
        for id in nodes.sorted() {
            // If the ID is not in the roster, use this node's address as a placeholder, because a forgotten node's
            // address is never used.
            setMark(.forgotten, of: roster[id] ?? Roster.Node(id: id, name: name, address: identity.address))
        }
        respondOnceDurable(to: ticket)
    }

    private func refusalToForget(_ name: NodeName, _ nodes: [NodeID]) -> FlotillaError? {
        if nodes.contains(where: { $0 == identity.id || peersByID[$0]?.isUp == true }) {
            return FlotillaError(
                .refused, "node \(name) is up, as node \(identity.name) sees it: stop it permanently first")
        }
        let hosted = servers.filter { ($0.isStopped || !$0.core.isRemoved) && !$0.isCatalogue }
        // Skip members that have not joined their cluster yet, because they know only the initial configuration, which
        // may be outdated.
        let clusters = hosted.filter(\.core.hasBeenMember).filter { server in
            (server.core.configuration.members + server.core.committedConfiguration.members).contains {
                nodes.contains($0.nodeID)
            }
        }.map(\.creation.clusterName).sorted()
        guard !clusters.isEmpty else { return nil }
        let list = clusters.prefix(Self.namedClusters).map(\.description).joined(separator: ", ")
        let rest = clusters.count > Self.namedClusters ? " and \(clusters.count - Self.namedClusters) more" : ""
        return FlotillaError(
            .refused,
            "node \(name) still has a member of \(list)\(rest): "
                + (engine.isUp(name)
                    ? "have it replaced first (\(command: "flotilla node rebuild \(name)"))"
                    : "move it first (\(command: "flotilla node decommission \(name)")), or remove it "
                        + "(\(command: "flotilla member remove CLUSTER@\(name)"))")
        )
    }

    /// Removes the peer for a node that the roster now marks as forgotten. Also writes a record to the write-ahead log,
    /// from which `recoverRoster` restores the mark if the roster file is lost.
    func forget(_ node: Roster.Node) {
        engine.write(.peer(KnownPeer(forgotten: node.id, name: node.name)))
        guard let peer = peersByID[node.id] else { return }
        // If the forgotten node is connected, inform it before closing the connection.
        send(Roster([node]), to: peer)
        if let link = peer.link { engine.drop(link, of: peer, reason: "it was forgotten") }
        engine.remove(peer)
    }

    /// Removes the peers with placeholder IDs whose real node has since connected, once no local member's configuration
    /// refers to the placeholder. An operator cannot remove placeholder IDs with `node forget`.
    func dropNeedlessPlaceholders() {
        for peer in peers where peer.id?.isPlaceholder == true && !peer.hasServers && wasMet(peer.name) {
            engine.remove(peer)
        }
    }
}

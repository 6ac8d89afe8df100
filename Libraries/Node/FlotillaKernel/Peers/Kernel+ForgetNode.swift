import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Nodes that never return. Only an operator can know that: until then this node dials them, lists them and remembers
/// deleted clusters for them.
///
/// A node may have had several data directories, and is up with the last one. So it is an identity that is forgotten. A
/// node that comes back with a forgotten identity may not connect.
extension Kernel {
    /// How many clusters an error names.
    private static let namedClusters = 10

    /// The identities under which a node is known here and not up.
    func identitiesToForget(of name: NodeName) -> ClientResponse {
        let known = peers.filter { $0.name == name && $0.id?.isStandIn == false }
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

    /// Forgets identities of a node, unless it is up or still has members of clusters.
    ///
    /// - Parameter isTrial: whether to check only that, and forget nothing.
    func forgetNode(_ name: NodeName, _ nodes: [NodeID], isTrial: Bool, _ ticket: RequestTicket) {
        if let refusal = refusalToForget(name, nodes) { return respond(.error(refusal), to: ticket) }
        guard !isTrial else { return respond(.done, to: ticket) }
        for id in nodes.sorted() {
            // The address of a node that was never met here is not needed any more.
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
        // A server that has not joined its cluster knows only the first members.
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
                + (isUp(name)
                    ? "have it replaced first (flotilla node rebuild \(name))"
                    : "move it first (flotilla node decommission \(name)), or remove it (flotilla member remove CLUSTER@\(name))")
        )
    }

    /// Drops a node that the roster has as forgotten by now. The write-ahead log gets a record too, which earlier releases
    /// read.
    func forget(_ node: Roster.Node) {
        output.records.append(.peer(KnownPeer(forgotten: node.id, name: node.name)))
        guard let peer = peersByID[node.id] else { return }
        // If it is connected, it learns so at once.
        send(Roster([node]), to: peer)
        if let link = peer.link { drop(link, of: peer, reason: "it was forgotten") }
        remove(peer)
    }

    /// Drops the stand-ins of nodes that were met since, once no member here names them. No operator can forget those.
    func dropNeedlessStandIns() {
        for peer in peers where peer.id?.isStandIn == true && !peer.hasServers && wasMet(peer.name) { remove(peer) }
    }

    private func remove(_ peer: Peer) {
        if let id = peer.id { peersByID[id] = nil }
        for server in servers {
            server.members.removeAll { $0.peer === peer }
            server.unknownSenders = server.unknownSenders.filter { $0.value !== peer }
            server.sharingPeers.removeAll { $0 === peer }
        }
        peers.removeAll { $0 === peer }
    }
}

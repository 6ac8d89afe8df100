import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// The procedures that a fleet uses until its first census has created the catalogue. `FoundingState`
/// decides when the procedures apply.
extension Kernel {
    /// Returns the reason why a fleet without a catalogue may not create the cluster `name` on automatically chosen
    /// nodes, or `nil` if the creation is safe.
    ///
    /// An existing cluster with the same name and size has a majority of its members on disk. At least one of those
    /// members is therefore found, provided that the unreachable nodes are fewer than that majority.
    func obstacle(toChosen name: ClusterName, size: Int, silent: [Roster.Node]) -> String? {
        let unknown = "can't determine whether cluster \(name) already exists"
        guard unmetPeers.isEmpty else {
            let names = unmetPeers.map(\.description).joined(separator: ", ")
            return "\(unknown), since these configured nodes were never met: \(names). Start them, or name the nodes "
                + "that are to have the cluster"
        }
        guard silent.count > size / 2 else { return nil }
        return
            """
            \(unknown), since these nodes are unreachable: \(list(silent)). Name the nodes that are to have the \
            cluster, or declare which have failed permanently (flotilla node rebuild, flotilla node forget)
            """
    }

    /// Returns the reason why a new cluster must wait for the fleet's first census, or `nil` if the cluster need not
    /// wait.
    ///
    /// The census collects all cluster names for the new catalogue. This node may already have reported its names, so
    /// the catalogue would lack the new name. The wait is limited, because a census that cannot finish must not prevent
    /// new clusters.
    func awaitFirstCensus(_ server: HostedServer) -> String? {
        guard ownRow.facts.promised > .zero, obstacleToCensus == nil else { return nil }
        let deadline = server.fleet.nameCheck?.censusDeadline ?? now + catalogueTimeout * 2
        server.fleet.nameCheck?.censusDeadline = deadline
        return now < deadline ? "the fleet is creating its catalogue of names; try again" : nil
    }

    /// Returns the peer to which `name` most likely refers, or `nil` if no node with that name has connected. Used
    /// while the fleet does not yet track which data directory of a node name is current.
    func guessPeer(named name: NodeName) throws(FlotillaError) -> Peer? {
        let known = peers.filter { $0.name == name && $0.id != nil && ($0.isUp || mark(of: $0.id) != .replaced) }
        guard known.count > 1 else { return known.first }
        if let peer = engine.lastHeard(of: known) { return peer }
        // Fail instead of guessing. Any of these peers may no longer exist, and a member that is placed there would
        // never start.
        throw FlotillaError(
            .unreachable,
            "node \(identity.name) knows \(known.count) nodes that were named \(name) one after the other, and is "
                + "connected to none of them")
    }

    /// Records in the roster which nodes have restarted with an empty data directory, by counting a change of the new
    /// directory's mark. Once that directory has hosted a member, nothing else distinguishes it from a node of a merged
    /// fleet that has the same name.
    func noteEmptySuccessors() {
        guard !founding.tracksDiskGenerations else { return }
        for var row in roster.nodes where !row.isUsed && row.zone != nil && row.mark == .active && row.markCount == 0 {
            guard peers.contains(where: { !$0.isUp && $0.name == row.name && $0.id != nil && $0.id != row.id }) else {
                continue
            }
            row.markCount = 1
            updateRoster(with: row)
        }
    }

    /// Returns whether a running node has taken the place of the offline data directory that has the same name.
    func isSuccessor(_ node: Peer) -> Bool {
        founding.tracksDiskGenerations || node.id.flatMap { roster[$0] }?.markCount ?? 0 > 0
    }
}

import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// The procedures of release 0.3, which a fleet uses until its first census. `FoundingState` decides when they apply.
extension Kernel {
    /// Why the fleet may not start a cluster on nodes of its own choice; `nil` if it may.
    ///
    /// An earlier start of the same size has a majority of its members on disk. So one of them answers, as long as fewer
    /// nodes are silent than that.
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

    /// Why a new cluster waits for the first census; `nil` if it does not.
    ///
    /// This node may have reported its names already, so the new catalogue would lack this name. The wait is limited,
    /// because a census that can't finish must not prevent new clusters.
    func awaitFirstCensus(_ server: HostedServer) -> String? {
        guard ownRow.facts.promised > .zero, obstacleToCensus == nil else { return nil }
        let deadline = server.nameCheck?.censusDeadline ?? now + cataloguePatience * 2
        server.nameCheck?.censusDeadline = deadline
        return now < deadline ? "the fleet is creating its catalogue of names; try again" : nil
    }

    /// The node that a name means in a fleet without generations of disks; `nil` if no such node was met.
    func guessPeer(named name: NodeName) throws(FlotillaError) -> Peer? {
        let known = peers.filter { $0.name == name && $0.id != nil && ($0.isUp || mark(of: $0.id) != .replaced) }
        guard known.count > 1 else { return known.first }
        if let peer = lastHeard(of: known) { return peer }
        // Any choice could be a node that no longer exists, and its member would never start.
        throw FlotillaError(
            .unreachable,
            "node \(identity.name) knows \(known.count) nodes that were named \(name) one after the other, and is "
                + "connected to none of them")
    }

    /// Notes the nodes whose name another one has that has never had a server. Only that is a node which came back empty: a
    /// used namesake may be of another fleet.
    func noteEmptySuccessors() {
        let unused = Dictionary(
            grouping: roster.nodes.filter { !$0.isUsed && $0.zone != nil && $0.mark == .active }, by: \.name)
        for peer in peers where !peer.isUp && unused[peer.name]?.contains(where: { $0.id != peer.id }) == true {
            peer.hasEmptySuccessor = true
        }
    }
}

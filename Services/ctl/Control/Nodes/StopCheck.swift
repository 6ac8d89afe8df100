import FlotillaWire

/// Checks whether a node can be stopped safely, which requires that every cluster with a voter on the node keeps a
/// working majority without it.
struct StopCheck: Sendable {
    /// A cluster that would have no leader while the node is stopped.
    struct Obstacle: Equatable, Sendable, CustomStringConvertible {
        var cluster: ClusterName
        var reason: String
        /// Whether the cluster is configured with only one or two voters, and so needs all of them. Waiting does not
        /// remove such an obstacle.
        var isSmall: Bool

        var description: String { "\(cluster): \(reason)" }
    }

    /// The clusters that would lose their majority if the node stopped.
    var obstacles: [Obstacle]
    /// The number of clusters whose leader is on the node.
    var leaders: Int

    /// Checks every cluster that has a voter on the node.
    ///
    /// - Parameters:
    ///   - node: the overview, from `state`, of the node to stop.
    ///   - earlier: the state of the fleet a moment before. The other members must have applied all entries that were
    ///     committed by then. Later entries may still be in flight.
    init(_ node: NodeOverview, in state: FleetState, after earlier: FleetState) {
        leaders = node.servers.count { $0.state == "leader" }
        let committed = Dictionary(
            earlier.clusters.compactMap { cluster in
                (cluster.servers.values.compactMap { $0["commit_index"] }.max()).map { (cluster.name, $0) }
            }, uniquingKeysWith: max)
        let peers = Dictionary(
            state.nodes.map { node in (node.node.name, Set(node.peers.filter(\.isUp).map(\.name))) },
            uniquingKeysWith: { first, _ in first })
        let clusters = Dictionary(
            state.clusters.compactMap { cluster in cluster.servers[node.node.name].map { ($0.uid, cluster) } },
            uniquingKeysWith: { first, _ in first })
        let drained = Set(state.willingness.filter { $0.value == .drained }.keys)
        obstacles = node.servers.compactMap { server in
            // Skip members that are not running or have no vote, because they do not contribute to a majority.
            guard !["stopped", "lost", "removed", "nonVoter", "promotable"].contains(server.state) else { return nil }
            guard let cluster = clusters[server.uid] else {
                return Obstacle(cluster: server.cluster, reason: "it has just been started", isSmall: false)
            }
            return Self.obstacle(
                to: node.node.name, server, cluster, committed: committed[server.cluster] ?? 0, peers: peers,
                drained: drained)
        }
        if obstacles.allSatisfy(\.isSmall), let last = Self.obstacleOfCatalogue(to: node, in: state) {
            obstacles.append(last)
        }
    }

    /// Returns an obstacle if stopping the node would leave the catalogue without a majority. A catalogue with fewer
    /// than three voters is never an obstacle, because it loses its majority whichever voter stops.
    private static func obstacleOfCatalogue(to node: NodeOverview, in state: FleetState) -> Obstacle? {
        guard node["catalogue_vote"] == 1, let voters = node["catalogue_voters"], voters >= 3,
            let name = try? ClusterName("the catalogue of names")
        else { return nil }
        let others = state.nodes.count {
            $0.node != node.node && $0["catalogue_vote"] == 1 && $0.willingness != .drained
        }
        guard others <= voters / 2 else { return nil }
        return Obstacle(
            cluster: name, reason: "\(voters / 2 + 1) of \(voters) voters are needed, and \(others) would be left",
            isSmall: false)
    }

    private static func obstacle(
        to node: NodeName, _ server: NodeOverview.Server, _ cluster: FleetState.Cluster, committed: UInt64,
        peers: [NodeName: Set<NodeName>], drained: Set<NodeName>
    ) -> Obstacle? {
        func obstacle(_ reason: String, isSmall: Bool = false) -> Obstacle {
            Obstacle(cluster: cluster.name, reason: reason, isSmall: isSmall)
        }
        let source = cluster.leading ?? server
        let voters = Int(clamping: source["voters"] ?? UInt64(cluster.members.count))
        // Nodes of earlier releases don't report `intended_voters`. In that case, count every member that may become a
        // voter.
        let intended =
            source["intended_voters"].map { Int(clamping: $0) }
            ?? max(voters, cluster.members.count { cluster.servers[$0.node]?.state != "nonVoter" })
        // During a move, the old and the new voter may together count as only one vote, so require one additional
        // voter.
        let isSharing = source["open_moves"] == 1 && voters > intended
        let majority = isSharing ? (voters - 1) / 2 + 2 : voters / 2 + 1
        guard voters > 2 else {
            guard intended <= 2 else { return obstacle("only \(voters) of its \(intended) voters have their vote yet") }
            return obstacle(voters == 2 ? "it has only 2 voters" : "it has no other voter", isSmall: true)
        }
        guard cluster.leading != nil else { return obstacle("it has no leader") }
        let ready = cluster.servers.filter { place, server in
            place != node && !drained.contains(place) && server.isServing && server.soundIndex >= committed
        }.keys
        // The remaining voters must be connected to each other, not only to the node that is to be stopped.
        let isConnected = ready.contains { one in
            ready.count { $0 == one || peers[one]?.contains($0) ?? false } >= majority
        }
        if isConnected { return nil }
        let others = cluster.members.filter { $0.node != node && !ready.contains($0.node) }
        let reasons = others.map {
            drained.contains($0.node) ? "\($0) is drained" : trouble(of: $0, cluster, committed: committed)
        }
        return obstacle(
            "\(majority) of \(voters) voters are needed"
                + (reasons.isEmpty ? ", and the others don't reach each other" : "; " + reasons.joined(separator: ", "))
        )
    }

    private static func trouble(of member: ServerID, _ cluster: FleetState.Cluster, committed: UInt64) -> String {
        guard let server = cluster.servers[member.node] else { return "\(member) is down or missing" }
        guard server.isServing else { return "\(member) is \(server.state)" }
        return "\(member) is \(committed - min(committed, server.soundIndex)) entries behind"
    }
}

extension NodeOverview.Server {
    /// The last index that the member has both made durable and applied.
    fileprivate var soundIndex: UInt64 { min(self["durable_index"] ?? 0, self["applied_index"] ?? .max) }
}

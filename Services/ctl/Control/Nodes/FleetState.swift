import FlotillaClient
import FlotillaCommandLine
import FlotillaFleet
import FlotillaWire

/// The status that all nodes report about themselves and their clusters. It may be outdated, so use it only for
/// planning: before a command reports a result, it must verify the result with the leader or node concerned.
struct FleetState: Sendable {
    /// A cluster, with the status of its members as their nodes report it.
    struct Cluster: Sendable {
        var id: ClusterID
        var name: ClusterName
        /// The configured members according to the leader or, without a leader, according to the member with the latest
        /// term.
        var members: [ServerID]
        var leader: ServerID?
        /// The status of each member, by node. A member is absent if its node did not respond or has lost its data
        /// directory.
        var servers: [NodeName: NodeOverview.Server]
    }

    /// The overviews of the nodes that have responded, sorted by name.
    var nodes: [NodeOverview]
    /// The nodes that have not responded.
    var silent: [SilentNode]
    /// The clusters, sorted by name.
    var clusters: [Cluster]
    /// The fleet's list of its nodes and their data directories.
    let roster: Roster
    private let candidates: Set<NodeID>

    /// Combines the nodes' overviews with the cluster list.
    ///
    /// - Parameter owners: the cluster ID of each member, if its node reports the ID. Other members are matched by
    ///   cluster name.
    init(
        nodes: [NodeOverview], silent: [SilentNode] = [], clusters: [ClusterPage.Cluster], roster: Roster = Roster(),
        owners: [ServerUID: ClusterID] = [:]
    ) {
        self.nodes = nodes.sorted { $0.node.name < $1.node.name }
        self.silent = silent
        self.roster = roster
        // Also include nodes that report an unexpected data directory themselves, because the node that supplied the
        // roster may not know yet.
        candidates = roster.candidates.union(nodes.filter { $0["candidate_disk"] == 1 }.map(\.node.id))
        let servers = Dictionary(grouping: nodes.flatMap(\.servers), by: \.cluster)
        self.clusters = clusters.map { cluster in
            let own = servers[cluster.name, default: []].filter { owners[$0.uid] ?? cluster.id == cluster.id }
            return Cluster(
                id: cluster.id, name: cluster.name, members: cluster.members, leader: cluster.leader,
                servers: Dictionary(own.map { ($0.id.node, $0) }) { $0.state == "lost" ? $1 : $0 })
        }
    }

    /// Returns a node's overview.
    ///
    /// - Throws: `ControlFailure` with the reason if the node has not responded.
    func answer(of name: NodeName) throws -> NodeOverview {
        if let node = overview(of: name) { return node }
        let reason = silent.first { $0.name == name }?.description
        throw ControlFailure(ControlFailure.unavailable, reason ?? "no reachable node knows a node named \(name)")
    }

    /// Returns a node's overview, or `nil` if the node has not responded. If two nodes have the name, prefers the node
    /// whose data directory the fleet expects.
    func overview(of name: NodeName) -> NodeOverview? { currentDisk(of: name) ?? nodes.first { $0.node.name == name } }

    /// Returns a node's overview only if the node uses the data directory that the fleet expects. Only such an overview
    /// reliably lists the node's members.
    func currentDisk(of name: NodeName) -> NodeOverview? { nodes.first { $0.node.name == name && !isCandidate($0) } }

    func isCandidate(_ node: NodeOverview) -> Bool { candidates.contains(node.node.id) }

    /// Returns whether the node has responded, is in the roster, or is listed in a cluster's configuration.
    func knows(_ name: NodeName) -> Bool {
        overview(of: name) != nil || row(of: name) != nil || clusters.contains { $0.hasMember(on: name) }
    }

    /// Returns the roster's row for the node that currently has this name.
    func row(of name: NodeName) -> Roster.Node? {
        roster.disks(named: name, connected: overview(of: name)?.node.id).min { $0.mark < $1.mark }
    }

    func mark(of name: NodeName) -> NodeMark { row(of: name)?.mark ?? .active }

    /// Returns the node's zone: an empty string if the node has no zone, and `nil` if the zone is unknown.
    func zone(of name: NodeName) -> String? { overview(of: name)?.zone ?? row(of: name)?.zone }

    /// The leadership preference (normal, last resort or drained) of each node that has responded.
    var willingness: [NodeName: Willingness] {
        Dictionary(nodes.map { ($0.node.name, $0.willingness) }, uniquingKeysWith: max)
    }

    /// Returns the node's properties that `Eligibility` uses to decide whether the node can host a new member. Format
    /// levels and state machines are omitted, because the leader checks those.
    func facts(about overview: NodeOverview) -> Eligibility.Node {
        var node = Eligibility.Node(name: overview.node.name)
        node.isCandidate = isCandidate(overview)
        node.mark = roster[overview.node.id]?.mark ?? .active
        node.freeCapacity = overview.freeCapacity
        return node
    }

    /// Throws unless each of the named nodes has responded and can accept new members.
    func checkTargets(_ names: [NodeName]?) throws {
        for name in names ?? [] { try Eligibility(for: .request).check(facts(about: answer(of: name))) }
    }

    /// Returns the nodes of the followers that are fit to take over the cluster's leadership, sorted by name.
    func successors(in cluster: Cluster) -> [NodeName] {
        let voters = cluster.groups[0].filter { cluster.servers[$0]?.state != "promotable" }
        return cluster.followers.filter { name in
            guard let node = overview(of: name) else { return false }
            let missed = Set(node.peers.map(\.name)).subtracting(node.peers.filter(\.isUp).map(\.name) + [name])
            var fitness = MemberFitness()
            fitness.storesEntries = node.storesEntries
            fitness.seesQuorum = 2 * voters.count(where: missed.contains) < voters.count
            return fitness.canLead
        }
    }
}

extension FleetState.Cluster {
    /// The leader's status, if the leader's node has responded.
    var leading: NodeOverview.Server? {
        servers.values.filter { $0.state == "leader" }.max { ($0["term"] ?? 0) < ($1["term"] ?? 0) }
    }

    /// Whether any responding node has a member of this cluster that is neither `lost` nor removed.
    var hasMemberServer: Bool { servers.values.contains { $0.state != "lost" && $0.state != "removed" } }

    /// Two lists of nodes: first those of the voters, then those of the non-voters. Each list is spread over zones
    /// independently.
    var groups: [[NodeName]] {
        [false, true].map { isNonVoter in
            members.map(\.node).filter { (servers[$0]?.state == "nonVoter") == isNonVoter }
        }
    }

    var memberSize: MemberSize {
        func largest(_ name: String) -> Int { Int(clamping: servers.values.compactMap { $0[name] }.max() ?? 0) }
        return MemberSize(memoryBytes: largest("state_bytes"), diskBytes: largest("live_bytes"))
    }

    func hasMember(on node: NodeName) -> Bool { members.contains { $0.node == node } }
}

extension NodeOverview {
    var willingness: Willingness {
        self["drained"] == 1 ? .drained : self["leads_as_last_resort"] == 1 ? .lastResort : .willing
    }
}

extension NodeOverview.Server {
    /// Whether the member is the leader or a voting follower.
    var isServing: Bool { state == "leader" || state == "follower" }

    /// Whether the member is a candidate or pre-candidate in an election.
    var isCampaigning: Bool { state == "preCandidate" || state == "candidate" }
}

extension FlotillaClient {
    /// Asks all nodes for their status and their clusters.
    ///
    /// - Throws: `FlotillaError` if no node has responded.
    func fleetState() async throws -> FleetState {
        // Send the requests concurrently, so that an unresponsive node costs only one timeout.
        async let (listed, shown, roster) = (clusterList(), overviews(), roster())
        let (list, (nodes, silent)) = try await (listed, shown)
        let owners = list.servers.flatMap { cluster, servers in servers.map { ($0.uid, cluster) } }
        return FleetState(
            nodes: nodes, silent: silent, clusters: list.clusters, roster: try await roster,
            owners: Dictionary(owners) { first, _ in first })
    }

    /// Like `fleetState()`, but waits up to `timeout` until the node responds and none of its members is in an
    /// election. Use this for a node that may have just been started.
    func fleetState(awaiting name: NodeName, for timeout: Duration) async throws -> FleetState {
        let end = ContinuousClock.now + timeout
        while true {
            let state = try await fleetState()
            if let node = state.overview(of: name), !node.servers.contains(where: \.isCampaigning) { return state }
            if .now >= end { return state }
            // Poll until the node is up and its elections have finished.
            try await Task.sleep(for: .milliseconds(100))
        }
    }
}

import FlotillaClient
import FlotillaCommandLine
import FlotillaFleet
import FlotillaWire

/// What the nodes of a fleet report about themselves and their clusters. It is only for planning: before a command
/// reports a result, it verifies it with the leader or node concerned.
struct FleetState: Sendable {
    /// A cluster, with its servers as the nodes report them.
    struct Cluster: Sendable {
        var id: ClusterID
        var name: ClusterName
        /// The members, as the leader knows them, or else the member with the latest term.
        var members: [ServerID]
        var leader: ServerID?
        /// The servers by node. One that is missing here is on a node that does not answer, or has lost its disk.
        var servers: [NodeName: NodeOverview.Server]
    }

    /// The nodes that have answered, in order of their names.
    var nodes: [NodeOverview]
    /// The nodes that have not.
    var silent: [SilentNode]
    /// In order of their names.
    var clusters: [Cluster]
    /// `nil` in a fleet before release 0.3.
    let roster: Roster?
    private let candidates: Set<NodeID>

    /// - Parameter owners: the cluster of each server, if its node reports that. Other servers are matched by name.
    init(
        nodes: [NodeOverview], silent: [SilentNode] = [], clusters: [ClusterPage.Cluster], roster: Roster? = nil,
        owners: [ServerUID: ClusterID] = [:]
    ) {
        self.nodes = nodes.sorted { $0.node.name < $1.node.name }
        self.silent = silent
        self.roster = roster
        // A node may have learnt that it is a candidate before the node that has supplied the roster.
        candidates = (roster?.candidates ?? []).union(nodes.filter { $0["candidate_disk"] == 1 }.map(\.node.id))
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
    /// - Throws: the reason, if the node has not answered.
    func answer(of name: NodeName) throws -> NodeOverview {
        if let node = overview(of: name) { return node }
        let reason = silent.first { $0.name == name }?.description
        throw ControlFailure(ControlFailure.unavailable, reason ?? "no reachable node knows a node named \(name)")
    }

    /// Returns a node's overview; `nil` if the node has not answered. It comes from a candidate only if the current disk has
    /// not answered.
    func overview(of name: NodeName) -> NodeOverview? { currentDisk(of: name) ?? nodes.first { $0.node.name == name } }

    /// Returns the overview of a node's current disk. Only that disk can say which members the node has.
    func currentDisk(of name: NodeName) -> NodeOverview? { nodes.first { $0.node.name == name && !isCandidate($0) } }

    func isCandidate(_ node: NodeOverview) -> Bool { candidates.contains(node.node.id) }

    /// Whether a node has answered, is in the roster, or has a member of a cluster.
    func knows(_ name: NodeName) -> Bool {
        overview(of: name) != nil || row(of: name) != nil || clusters.contains { $0.hasMember(on: name) }
    }

    /// Returns the roster's row for the node that currently has this name.
    func row(of name: NodeName) -> Roster.Node? {
        roster?.disks(named: name, connected: overview(of: name)?.node.id).min { $0.mark < $1.mark }
    }

    func mark(of name: NodeName) -> NodeMark { row(of: name)?.mark ?? .active }

    /// The zone of a node, empty if it has none; `nil` if that is not known.
    func zone(of name: NodeName) -> String? { overview(of: name)?.zone ?? row(of: name)?.zone }

    /// How willing each node that has answered is to lead.
    var willingness: [NodeName: Willingness] {
        Dictionary(nodes.map { ($0.node.name, $0.willingness) }, uniquingKeysWith: max)
    }

    /// The facts from which `Eligibility` decides. The leader checks format levels and state machines.
    func facts(about overview: NodeOverview) -> Eligibility.Node {
        var node = Eligibility.Node(name: overview.node.name)
        node.isCandidate = isCandidate(overview)
        node.mark = roster?[overview.node.id]?.mark ?? .active
        node.freeCapacity = overview.freeCapacity
        return node
    }

    /// Throws unless each of these nodes has answered and may get members.
    func checkTargets(_ names: [NodeName]?) throws {
        for name in names ?? [] { try Eligibility(for: .request).check(facts(about: answer(of: name))) }
    }

    /// The nodes of the followers to which a leader may hand over, in order of their names.
    func successors(in cluster: Cluster) -> [NodeName] {
        let voters = cluster.groups[0].filter { cluster.servers[$0]?.state != "promotable" }
        return cluster.followers.filter { name in
            guard let node = overview(of: name) else { return false }
            let missed = Set(node.peers.map(\.name)).subtracting(node.peers.filter(\.isUp).map(\.name) + [name])
            return Handover.Fitness(
                appliesEntries: true, isFull: node["out_of_room"] == 1, hasUnfitDisk: false,
                seesQuorum: 2 * voters.count(where: missed.contains) < voters.count
            ).canLead
        }
    }
}

extension FleetState.Cluster {
    /// The server that leads, if its node has answered.
    var leading: NodeOverview.Server? {
        servers.values.filter { $0.state == "leader" }.max { ($0["term"] ?? 0) < ($1["term"] ?? 0) }
    }

    /// Whether a node that has answered has a server of this cluster that is neither lost nor removed.
    var hasMemberServer: Bool { servers.values.contains { $0.state != "lost" && $0.state != "removed" } }

    /// The nodes of the voters, and those of the non-voters. Each group is spread over zones on its own.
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

    /// A metric of the node.
    subscript(name: String) -> UInt64? { values.first { $0.name == name }?.value }
}

extension NodeOverview.Server {
    /// A metric of the server.
    subscript(name: String) -> UInt64? { values.first { $0.name == name }?.value }

    /// Whether it votes and follows its leader, or leads.
    var isServing: Bool { state == "leader" || state == "follower" }

    /// Whether it has no leader and wants to be elected.
    var isCampaigning: Bool { state == "preCandidate" || state == "candidate" }
}

extension FlotillaClient {
    /// Asks all nodes for their state and their clusters.
    ///
    /// - Throws: `FlotillaError` if no node has answered.
    func fleetState() async throws -> FleetState {
        // At the same time, so that a node which does not answer is waited for only once.
        async let (listed, shown, roster) = (clusterList(), overviews(), roster())
        let (list, (nodes, silent)) = try await (listed, shown)
        let owners = list.servers.flatMap { cluster, servers in servers.map { ($0.uid, cluster) } }
        return FleetState(
            nodes: nodes, silent: silent, clusters: list.clusters, roster: try await roster,
            owners: Dictionary(owners) { first, _ in first })
    }

    /// Like `fleetState()`, but waits up to `patience` until the node answers and none of its members is campaigning.
    /// The node may have been started a moment ago.
    func fleetState(awaiting name: NodeName, for patience: Duration) async throws -> FleetState {
        let end = ContinuousClock.now + patience
        while true {
            let state = try await fleetState()
            if let node = state.overview(of: name), !node.servers.contains(where: \.isCampaigning) { return state }
            if .now >= end { return state }
            // Pause before asking again.
            try await Task.sleep(for: .milliseconds(100))
        }
    }
}

import FlotillaWire

/// An observation of a fleet, arranged by node and by cluster.
package struct ObservedFleet: Sendable {
    package let observation: FleetObservation
    /// The nodes that have responded, sorted by name. Of two nodes with the same name, only the node with the expected
    /// data directory is included.
    package let nodes: [NodeOverview]
    /// The nodes of the fleet that have not responded, sorted by name. Each has a name.
    package let silentNodes: [FleetObservation.Silence]
    /// The endpoints that have not responded and whose nodes are unknown. Each may be another address of a silent node.
    package let silentEndpoints: [FleetObservation.Silence]
    /// The nodes that have responded, but use a data directory other than the one that the fleet expects.
    let candidates: [NodeName]
    /// The clusters, sorted by name and then by ID.
    package let clusters: [ObservedCluster]
    private let positions: [NodeName: Int]

    package init(_ observation: FleetObservation) {
        self.observation = observation
        let unexpected = observation.roster?.candidates ?? []
        // A node may know that it is a candidate before the node that supplied the roster does.
        func isCandidate(_ node: NodeOverview) -> Bool {
            node[.candidateDisk] == 1 || unexpected.contains(node.node.id)
        }
        candidates = observation.nodes.filter(isCandidate).map(\.node.name).sorted()
        nodes = Dictionary(observation.nodes.map { ($0.node.name, $0) }) { isCandidate($0) ? $1 : $0 }
            .sorted { $0.key < $1.key }.map(\.value)
        positions = Dictionary(uniqueKeysWithValues: nodes.enumerated().map { ($1.node.name, $0) })
        silentNodes = Self.silentNodes(in: observation)
        silentEndpoints = observation.silent.filter { $0.name == nil }.sorted { "\($0.address)" < "\($1.address)" }
        clusters = Dictionary(grouping: nodes.flatMap(\.servers), by: \.cluster).sorted { $0.key < $1.key }
            .flatMap { Self.clusters(named: $0.key, $0.value) }
    }

    private static func silentNodes(in observation: FleetObservation) -> [FleetObservation.Silence] {
        let rows = observation.roster?.nodes ?? []
        let registered = rows.filter(\.mark.mayHaveServers).map {
            FleetObservation.Silence(name: $0.name, address: $0.address, reason: "node \($0.name) did not respond")
        }
        // A client remembers a node for a while after an operator has removed the node from the fleet.
        let forgotten = Set(rows.map(\.name)).subtracting(rows.filter { $0.mark != .forgotten }.map(\.name))
        let excluded = forgotten.union(observation.nodes.map(\.node.name))
        let named = (observation.silent + registered).compactMap { silence in silence.name.map { ($0, silence) } }
        return Dictionary(named) { first, _ in first }.filter { !excluded.contains($0.key) }
            .sorted { $0.key < $1.key }.map(\.value)
    }

    private static func clusters(named name: ClusterName, _ servers: [NodeOverview.Server]) -> [ObservedCluster] {
        // A member whose files are unusable may report no cluster ID.
        let known = servers.compactMap(\.membership)
        let all = Dictionary(grouping: servers) { server in
            (server.membership ?? known.first { $0.seats.contains { $0.node == server.id.node } } ?? known.first)?
                .cluster
        }.sorted { $0.key ?? .none < $1.key ?? .none }.map {
            ObservedCluster(name: name, id: $0.key, servers: $0.value)
        }
        let living = all.count(where: \.lives)
        return all.map { cluster in
            var cluster = cluster
            cluster.isReplaced = living > 0 && !cluster.lives
            cluster.needsID = all.count > 1 && (living > 1 || !cluster.lives)
            return cluster
        }
    }

    /// Returns the overview of a node, or `nil` if the node has not responded.
    package subscript(name: NodeName) -> NodeOverview? { positions[name].map { nodes[$0] } }

    /// Returns what the member on a node can do, if the member on `leader` leads the cluster and reaches every running
    /// member on the nodes to which it is connected.
    func fitness(on name: NodeName, of cluster: ObservedCluster, ledFrom leader: NodeName) -> MemberFitness {
        guard let node = self[name], self[leader]?.reaches(name) == true else { return .absent }
        let (server, source) = (cluster.server(on: name), cluster.leader ?? cluster.server(on: name))
        func bytes(_ metric: HealthMetric) -> Int { Int(clamping: source?[metric] ?? 0) }
        var fitness = MemberFitness()
        fitness.isReached = server?.isRunning == true
        fitness.storesEntries = node.storesEntries
        fitness.appliesEntries = server?.appliesEntries == true
        let refused = bytes(.refusedGrowthBytes)
        fitness.memory = MemberFitness.Capacity(node.freeCapacity.memory, size: bytes(.stateBytes), needing: refused)
        fitness.disk = MemberFitness.Capacity(node.freeCapacity.disk, size: bytes(.liveBytes), needing: refused)
        return fitness
    }

    /// Returns what a configured member can do under the cluster's present leader. A leader notices a lost member only
    /// after a delay, so the member must confirm that it follows the leader.
    func fitness(
        of seat: ReportedMembership.Seat, in cluster: ObservedCluster, under leader: NodeOverview.Server
    )
        -> MemberFitness
    {
        let server = cluster.server(on: seat.node)
        // The member was lost with its node's earlier data directory. The leader regards that node as down, whatever
        // capacity the new data directory has.
        if server == nil,
            observation.roster?.nodes.contains(where: { $0.name == seat.node && $0.mark == .replaced }) == true
        {
            return .absent
        }
        var fitness = fitness(on: seat.node, of: cluster, ledFrom: leader.id.node)
        let follows = server?.term == leader.term && server?.leader?.node == leader.id.node
        fitness.isReached = fitness.isReached && (seat.node == leader.id.node || seat.isUp && follows)
        return fitness
    }

    /// Returns what the voters of a cluster can do, or `nil` if no member claims to be its leader.
    func fitness(of cluster: ObservedCluster) -> ClusterFitness? {
        cluster.leader.map { leader in ClusterFitness(cluster.seats) { fitness(of: $0, in: cluster, under: leader) } }
    }
}

extension NodeOverview {
    /// Whether the node can write new log entries.
    package var storesEntries: Bool { self[.outOfRoom] != 1 && self[.diskStalled] != 1 }

    /// The connections that count towards the node's limit for clients.
    package var countedConnections: UInt64? {
        let exempt = min(self[.operatorConnections] ?? 0, self[.maxOperatorConnections] ?? 0)
        return self[.connections].map { $0 - min($0, exempt) }
    }

    /// Returns whether `name` is this node, or a peer that this node considers up.
    package func reaches(_ name: NodeName) -> Bool {
        name == node.name || peers.contains { $0.isUp && $0.name == name }
    }

    /// The node's running voters whose clusters also have voters on other nodes.
    var sharedVoters: [Server] {
        servers.filter { server in
            let voters = server.membership?.seats.filter(\.isVoter) ?? []
            return server.isRunning && voters.count > 1 && voters.contains { $0.node == node.name }
        }
    }

    /// Whether the node is cut off from its fleet: no voter on the node reaches a majority of its cluster, and the node
    /// does not reach a leader of the catalogue. A node also appears isolated if most other nodes are down.
    var isIsolated: Bool {
        guard self[.catalogueUnreachable] == 1 || !peers.contains(where: \.isUp) else { return false }
        let voters = sharedVoters
        return !voters.isEmpty
            && !voters.contains { server in
                ClusterFitness(server.membership?.seats ?? []) { reaches($0.node) ? MemberFitness() : .absent }.can(
                    .vote)
            }
    }
}

import FlotillaTestNode
import FlotillaWire
import Synchronization

/// A fleet of scripted test nodes that simulate clusters without running Raft. Membership changes and leadership
/// transfers take effect immediately.
final class PretendedFleet: Sendable {
    struct Cluster: Sendable {
        var name: ClusterName
        /// The nodes of the members, in the order in which they were added. The first node hosts the initial leader.
        var members: [NodeName]
        var leader: NodeName
        /// The nodes that the cluster was started on.
        var initial: [NodeName]
        /// How many of the leader's 10,000 entries the member on each node lacks.
        var behind: [NodeName: UInt64] = [:]
        /// Nodes that have lost their member.
        var missing: Set<NodeName> = []
        /// Nodes that keep the data of a removed member.
        var removed: Set<NodeName> = []
        /// Overrides for the reported state of members, which is otherwise "leader" or "follower".
        var states: [NodeName: String] = [:]
        /// The notes of members whose snapshots are failing.
        var snapshotFaults: [NodeName: String] = [:]
        /// Nodes whose disks are full.
        var full: Set<NodeName> = []
        /// The nodes whose members report that they are the only voter, as after `server shrink`.
        var alone: Set<NodeName> = []
        /// The nodes whose members are shrunk too when any member is shrunk, to simulate concurrent operators.
        var rivals: Set<NodeName> = []
        /// Whether leadership transfers fail with `forbidden`, as if the access file denied them.
        var isGuarded = false
    }

    let nodes: [TestNode]
    private let zones: [NodeName: String]
    private let state: Mutex<(clusters: [Cluster], down: Set<NodeName>)>

    private init(_ nodes: [TestNode], _ zones: [NodeName: String], _ clusters: [Cluster]) {
        self.nodes = nodes
        self.zones = zones
        state = Mutex((clusters, []))
    }

    /// Starts `count` nodes named n1, n2 and so on, runs `body`, and stops the nodes.
    ///
    /// - Parameters:
    ///   - zones: the zone of each node, in order; none by default.
    ///   - clusters: each cluster's name, and the numbers of its nodes.
    static func with(
        _ count: Int, zones: [String] = [], _ clusters: KeyValuePairs<String, [Int]>,
        _ body: (PretendedFleet) async throws -> Void
    ) async throws {
        var nodes: [TestNode] = []
        for number in 1...count { nodes.append(try await TestNode.start("n\(number)")) }
        let places = Dictionary(uniqueKeysWithValues: zip(nodes.map(\.name), zones))
        let fleet = PretendedFleet(
            nodes, places,
            try clusters.map { name, numbers in
                let members = numbers.map { nodes[$0 - 1].name }
                return Cluster(name: try ClusterName(name), members: members, leader: members[0], initial: members)
            })
        for node in nodes { node.follow { [weak fleet, name = node.name] in fleet?.react(to: $0, at: name) ?? [] } }
        do { try await body(fleet) } catch {
            for node in nodes { await node.stop() }
            throw error
        }
        for node in nodes { await node.stop() }
    }

    /// Runs the command line against the first node.
    func run(_ arguments: String...) async -> Ran {
        await flotilla(arguments + ["--endpoints", nodes[0].address.description])
    }

    /// Stops a node, by its number.
    func stop(_ number: Int) async {
        _ = state.withLock { $0.down.insert(nodes[number - 1].name) }
        await nodes[number - 1].stop()
    }

    func change(_ cluster: String, _ body: (inout Cluster) -> Void) {
        state.withLock { state in
            for place in state.clusters.indices where state.clusters[place].name.description == cluster {
                body(&state.clusters[place])
            }
        }
    }

    /// The nodes of each cluster's members, with a star after the leader's node, as in "n1* n2 n3".
    var members: [String: String] {
        Dictionary(
            uniqueKeysWithValues: state.withLock { $0.clusters }.map { cluster in
                let names = cluster.members.map { "\($0)\($0 == cluster.leader ? "*" : "")" }
                return (cluster.name.description, names.joined(separator: " "))
            })
    }

    /// All requests that the nodes have received.
    var requests: [ClientRequest] {
        nodes.flatMap(\.received).compactMap { if case .request(let request) = $0 { request } else { nil } }
    }

    // MARK: The nodes' responses

    private func react(to received: Received, at node: NodeName) -> [Reaction] {
        guard case .request(let request) = received else { return [] }
        return [
            .respond(
                state.withLock { state in
                    answer(to: request, at: node, &state.clusters, down: state.down)
                })
        ]
    }

    private func answer(
        to request: ClientRequest, at node: NodeName, _ clusters: inout [Cluster], down: Set<NodeName>
    ) -> ClientResponse {
        switch request {
        case .listNodes:
            return .nodes(NodePage(nodes: nodes.map { NodePage.Node(name: $0.name, address: $0.address) }, more: false))
        case .fleet(.listServers):
            return .fleet(
                .servers(
                    ServerPage(servers: clusters.filter { $0.isOn(node) }.map { summary($0, on: node, down: down) })))
        case .fleet(.inspectCluster(let name, _)):
            let own = clusters.filter { $0.name == name && ($0.isOn(node) || $0.removed.contains(node)) }
            return .fleet(.servers(ServerPage(servers: own.map { summary($0, on: node, down: down) })))
        case .fleet(.findCluster(let name, let size)):
            let holder = clusters.first { $0.name == name }.map { summary($0, on: $0.leader, down: down) }
            var placement = Placement(on: nodes.map(\.name), down: down, zones: zones)
            let proposal = holder == nil ? placement.place(name, size: Int(size)) : []
            return .fleet(.search(ClusterSearch(holder: holder, proposal: proposal, upCount: proposal.count)))
        case .fleet(.readRoster), .fleet(.markNode):
            return .fleet(.roster(Roster(nodes.map { Roster.Node(id: $0.id, name: $0.name, address: $0.address) })))
        case .overview: return .nodeOverview(overview(of: node, clusters, down: down))
        case .locate(let name, _, _):
            guard let cluster = clusters.first(where: { $0.name == name && $0.isOn(node) }) else {
                return .error(FlotillaError(.unknownCluster, "no cluster \(name) here"))
            }
            return .located(
                Located(
                    cluster: id(cluster), machine: "kv", local: uid(cluster, node),
                    leader: uid(cluster, cluster.leader),
                    term: 1, configuration: configuration(cluster)))
        case .rebuildNode(let name):
            return clusters.contains { $0.missing.contains(name) }
                ? .done : .error(FlotillaError(.invalidArgument, "no member is missing on node \(name)"))
        case .startCluster(let request):
            let servers = request.nodes.map { ServerID(cluster: request.name, node: $0) }
            return .clusterStarted(
                ClusterStarted(cluster: request.cluster, leader: servers[0], started: servers, notStarted: []))
        case .members(let leader), .transferLeadership(let leader, _, _), .changeMembers(let leader, _, _, _):
            guard let place = clusters.firstIndex(where: { uid($0, $0.leader) == leader && $0.leader == node }) else {
                return .error(FlotillaError(.notLeader, "another member leads"))
            }
            return answer(to: request, &clusters[place])
        case .controlServer(let name, .shrink, _), .fleet(.controlServer(let name, _, .shrink, _)):
            for place in clusters.indices where clusters[place].name == name {
                clusters[place].alone = clusters[place].rivals.union([node])
            }
            return .done
        default: return .done
        }
    }

    /// Handles a request to a cluster's leader: a leadership transfer, a membership change or a member list.
    private func answer(to request: ClientRequest, _ cluster: inout Cluster) -> ClientResponse {
        switch request {
        case .transferLeadership where cluster.isGuarded:
            return .error(FlotillaError(.forbidden, "client/app may not administer it"))
        case .transferLeadership(_, let node, _): cluster.leader = node
        case .changeMembers(_, .add(let node, _), _, _):
            cluster.members.append(node)
            return changed(cluster, node)
        case .changeMembers(_, .remove(let server), _, _):
            cluster.members.removeAll { $0 == server.node }
            cluster.removed.insert(server.node)
            return changed(cluster, server.node)
        default:
            return .memberList(
                MemberList(
                    leader: ServerID(cluster: cluster.name, node: cluster.leader), term: 1,
                    configuration: configuration(cluster), matched: cluster.members.map { _ in LogIndex(10_000) },
                    next: cluster.members.map { _ in LogIndex(10_001) },
                    initial: cluster.initial.map { ServerID(cluster: cluster.name, node: $0) },
                    isUp: cluster.members.map { _ in true }))
        }
        return .done
    }

    private func changed(_ cluster: Cluster, _ node: NodeName) -> ClientResponse {
        .memberChanged(
            MemberChanged(
                member: uid(cluster, node), index: 10_001, term: 1,
                leader: ServerID(cluster: cluster.name, node: cluster.leader)))
    }

    private func overview(of node: NodeName, _ clusters: [Cluster], down: Set<NodeName>) -> NodeOverview {
        var overview = NodeOverview(
            node: Hello.Node(
                id: NodeID(high: 7, low: UInt64(address(node).port)), name: node, incarnation: Incarnation(1),
                address: address(node)),
            values: [NamedValue("wal_disk_full", clusters.contains { $0.full.contains(node) } ? 1 : 0)],
            peers: nodes.filter { $0.name != node }.map {
                NodeOverview.Peer(name: $0.name, address: $0.address, isUp: !down.contains($0.name), values: [])
            },
            servers: clusters.filter { $0.isOn(node) }.map { server(of: $0, on: node, down: down) },
            zone: zones[node] ?? "", release: .current)
        overview.detail = .all
        return overview
    }

    private func server(of cluster: Cluster, on node: NodeName, down: Set<NodeName>) -> NodeOverview.Server {
        var server = NodeOverview.Server(
            id: ServerID(cluster: cluster.name, node: node), uid: uid(cluster, node), cluster: cluster.name,
            machine: "kv",
            state: cluster.states[node] ?? (cluster.leader == node ? "leader" : "follower"),
            leader: down.contains(cluster.leader) ? nil : ServerID(cluster: cluster.name, node: cluster.leader),
            note: cluster.snapshotFaults[node] ?? "",
            values: [
                NamedValue("voters", cluster.alone.contains(node) ? 1 : UInt64(cluster.members.count)),
                NamedValue("commit_index", 10_000),
                NamedValue("last_index", 10_000), NamedValue("durable_index", 10_000 - (cluster.behind[node] ?? 0)),
                NamedValue("applied_index", 10_001),
                NamedValue("snapshot_failing", cluster.snapshotFaults[node] == nil ? 0 : 1),
            ])
        server.membership = ReportedMembership(cluster: id(cluster), seats: configuration(cluster).seatList())
        return server
    }

    private func summary(_ cluster: Cluster, on node: NodeName, down: Set<NodeName>) -> ServerSummary {
        let reported = ServerSummary.State.allCases.first { "\($0)" == cluster.states[node] }
        let role: ServerSummary.State = !cluster.isOn(node) ? .removed : cluster.leader == node ? .leading : .running
        var own = configuration(cluster)
        if cluster.alone.contains(node) { own.members.removeAll { $0.id.node != node } }
        var summary = ServerSummary(
            name: cluster.name, node: node, cluster: id(cluster), uid: uid(cluster, node), machine: "kv",
            state: reported ?? role, configuration: own)
        summary.leader = down.contains(cluster.leader) ? nil : ServerID(cluster: cluster.name, node: cluster.leader)
        (summary.lastIndex, summary.applied) = (10_000, 10_000)
        return summary
    }

    private func configuration(_ cluster: Cluster) -> ClusterConfiguration {
        ClusterConfiguration(
            members: cluster.members.map { node in
                Member(
                    id: ServerID(cluster: cluster.name, node: node), uid: uid(cluster, node),
                    nodeID: NodeID(high: 7, low: UInt64(address(node).port)), address: address(node))
            })
    }

    private func address(_ node: NodeName) -> NodeAddress {
        nodes.first { $0.name == node }?.address ?? NodeAddress(host: "127.0.0.1", port: 1)
    }

    private func id(_ cluster: Cluster) -> ClusterID { ClusterID(high: 3, low: cluster.number) }

    private func uid(_ cluster: Cluster, _ node: NodeName) -> ServerUID {
        ServerUID(high: cluster.number, low: UInt64(address(node).port))
    }
}

extension PretendedFleet.Cluster {
    fileprivate func isOn(_ node: NodeName) -> Bool { members.contains(node) && !missing.contains(node) }

    fileprivate var number: UInt64 { name.description.utf8.reduce(5) { $0 &* 31 &+ UInt64($1) } }
}

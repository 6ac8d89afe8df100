import FlotillaClient
import FlotillaFleet
import FlotillaWire
import NIOCore

/// The members that a restored cluster gets.
struct RestorePlacement {
    /// The running nodes that get a voter.
    var nodes: [NodeName]
    /// The number of voters that the cluster should have, which may exceed the number of `nodes`.
    var size: Int
    var isManaged: Bool
    /// The voters of a replaced, pinned cluster whose nodes are down. Their successors start when the nodes return.
    var absent: [Member] = []

    /// Whether a managed cluster is pinned until it has its voters. A managed cluster promotes its second voter only together
    /// with the third, so writes would be acknowledged by a single node while the third node is down.
    var startsPinned: Bool { !isManaged || nodes.count == 2 && size > 2 }
}

/// The nodes that will host the members of restored clusters. The nodes are checked once, before anything is created.
struct RestoreSite: Sendable {
    /// The size of a managed cluster whose backup has no members.
    static let defaultSize = 3

    /// Whether all nodes have format level 2, which is required to store a cluster's configured size.
    let storesIntent: Bool
    private let nodes: [NodeName: Hello.Node]
    private let placement: Placement
    /// The nodes of an earlier release.
    private var oldNodes: Set<NodeName> = []
    /// The size of each existing member, by cluster and node.
    private(set) var memberSizes: [ClusterName: [NodeName: MemberSize]] = [:]

    /// Checks that every node responds and can take part in the restore.
    ///
    /// - Parameter named: The nodes that the operator has named, or `nil` for the active nodes that have responded to `list`.
    init(_ client: FlotillaClient, nodes named: [NodeName]?, in list: FlotillaClient.ClusterList) async throws {
        let roster = try await client.roster(timeout: .seconds(10))
        var overviews: [NodeOverview] = []
        for name in named ?? list.nodes.sorted()
        where named != nil || roster.currentDisk(of: name)?.mark ?? .active == .active {
            do { overviews.append(try await client.overview(of: name, timeout: .seconds(10))) } catch let error
                as FlotillaError
            {
                throw FlotillaError(error.code, "nothing was restored: node \(name) does not respond: \(error.message)")
            }
        }
        let candidates = overviews.map(\.node).filter { roster.candidates.contains($0.id) }.map(\.name)
        if let name = candidates.min(), named != nil || candidates.count == overviews.count {
            throw FlotillaError(.refused, "nothing was restored: \(Eligibility.Obstacle.candidate.reason(on: name))")
        }
        overviews.removeAll { candidates.contains($0.node.name) }
        guard !overviews.isEmpty else { throw FlotillaError(.refused, "nothing was restored: all nodes are leaving") }
        let names = overviews.map(\.node.name)
        for node in overviews {
            guard
                let stranger = names.first(where: { name in
                    name != node.node.name && !node.peers.contains { $0.name == name }
                })
            else { continue }
            throw FlotillaError(
                .unreachable,
                """
                nothing was restored: node \(node.node.name) does not know node \(stranger); their log output says why \
                they are not connected
                """)
        }
        self.init(
            nodes: Dictionary(zip(names, overviews.map(\.node))) { first, _ in first },
            zones: Dictionary(zip(names, overviews.map(\.zone))) { first, _ in first },
            storesIntent: names.allSatisfy { roster.currentDisk(of: $0)?.level ?? .original >= .healing })
        oldNodes = Set(overviews.filter { !$0.stagesRestores }.map(\.node.name))
        for member in overviews.flatMap(\.servers) where member.state != "lost" {
            memberSizes[member.cluster, default: [:]][member.id.node] = MemberSize(of: member)
        }
    }

    init(nodes: [NodeName: Hello.Node], zones: [NodeName: String], storesIntent: Bool) {
        self.nodes = nodes
        self.storesIntent = storesIntent
        placement = Placement(on: Array(nodes.keys), zones: zones)
    }

    var names: [NodeName] { nodes.keys.sorted() }

    /// Returns those of `names` that can stage a member. The result is not empty.
    func nodesThatStage(among names: [NodeName]) throws -> [NodeName] {
        let able = names.filter { !oldNodes.contains($0) }
        guard able.isEmpty else { return able }
        let listed = names.map(\.description).joined(separator: ", ")
        throw FlotillaError(
            .unsupported, "nothing was restored: upgrade one of the nodes \(listed) to release 0.7 first")
    }

    func has(_ node: NodeName) -> Bool { nodes[node] != nil }

    /// Returns whether the nodes have a member of a cluster that `isRestored` does not accept.
    func hasOtherClusters(
        in list: FlotillaClient.ClusterList, besides isRestored: (ClusterPage.Cluster) -> Bool
    ) -> Bool {
        list.clusters.contains { cluster in
            list.presence(of: cluster.id) != .lost && cluster.members.contains { has($0.node) } && !isRestored(cluster)
        }
    }

    /// Whether one of the nodes has recorded the deletion of a cluster.
    func knowsDeletion(of id: ClusterID, named name: ClusterName, _ client: FlotillaClient) async throws -> Bool {
        for node in nodes.values
        where try await client.knowsDeletion(of: id, named: name, at: node.address, by: .now() + .seconds(10)) {
            return true
        }
        return false
    }

    func node(named name: NodeName) throws -> Hello.Node {
        guard let node = nodes[name] else { throw FlotillaError(.unreachable, "node \(name) was not checked") }
        return node
    }

    /// Places a managed cluster that has had no members in this fleet.
    func placement(of name: ClusterName, size: Int?) -> RestorePlacement {
        var placement = placement
        let size = size.flatMap { $0 > 0 ? $0 : nil } ?? Self.defaultSize
        return RestorePlacement(nodes: placement.place(name, size: size), size: size, isManaged: true)
    }

    /// Places a cluster like the running cluster that it replaces.
    func placement(of name: ClusterName, replacing old: ClusterConfiguration) -> RestorePlacement {
        let present = old.voters.map(\.id.node).filter(has)
        guard !old.isManaged, !present.isEmpty else {
            return RestorePlacement(nodes: voters(of: name, as: old), size: old.wantedVoters, isManaged: old.isManaged)
        }
        return RestorePlacement(
            nodes: present, size: old.voters.count, isManaged: false, absent: old.voters.filter { !has($0.id.node) })
    }

    /// Returns the first configuration of a restored cluster, in which the staged member is the only voter.
    func configuration(of placement: RestorePlacement, with staged: Member) throws -> ClusterConfiguration {
        var generator = SystemRandomNumberGenerator()
        let cluster = try ClusterName(staged.id.name)
        var voter = staged
        voter.role = .voter
        let running = try placement.nodes.filter { $0 != staged.id.node }.map(node(named:)).map {
            ($0.name, $0.id, $0.address)
        }
        let others = (running + placement.absent.map { ($0.id.node, $0.nodeID, $0.address) }).map { name, id, address in
            Member(
                id: ServerID(cluster: cluster, node: name), uid: .random(using: &generator), nodeID: id,
                address: address,
                role: .promotable(target: .zero))
        }
        var configuration = ClusterConfiguration(members: [voter] + others)
        guard storesIntent else { return configuration }
        configuration.formatLevel = .healing
        configuration.intent = Intent(voters: placement.size, isManaged: !placement.startsPinned)
        return configuration
    }

    /// Chooses the nodes for a cluster's voters. Prefers the cluster's original nodes, and spreads any other voters
    /// over the zones. Returns fewer nodes than the cluster's configured size if not enough nodes are available.
    ///
    /// - Parameter present: the nodes that already host a member, which come first in the result. If this is empty, the
    ///   first node varies from cluster to cluster, so that the leaders are spread over the nodes.
    func voters(of name: ClusterName, as old: ClusterConfiguration, present: [NodeName] = []) -> [NodeName] {
        let known = old.voters.map(\.id.node).filter { nodes[$0] != nil && !present.contains($0) }
        var chosen = present + known.prefix(max(0, old.wantedVoters - present.count))
        var placement = placement
        while chosen.count < old.wantedVoters, let next = placement.place(name, besides: chosen) { chosen.append(next) }
        guard present.isEmpty else { return chosen }
        return chosen.sorted { Placement.rank(of: $0, for: name) < Placement.rank(of: $1, for: name) }
    }
}

extension NodeOverview {
    /// Whether the node can stage a member, and delete a cluster for another node's staged member.
    var stagesRestores: Bool { release.map { $0 >= Release(major: 0, minor: 7) } ?? false }
}

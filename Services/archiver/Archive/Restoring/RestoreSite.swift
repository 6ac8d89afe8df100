import FlotillaClient
import FlotillaFleet
import FlotillaWire
import NIOCore

/// The nodes that will host the members of restored clusters. The nodes are checked once, before anything is created.
struct RestoreSite: Sendable {
    /// Whether all nodes have format level 2, which is required to advance a restored cluster's counters (such as
    /// revisions) and to store the cluster's configured size.
    let hasFloors: Bool
    private let nodes: [NodeName: Hello.Node]
    private let placement: Placement
    /// The size of each existing member, by cluster and node.
    private(set) var memberSizes: [ClusterName: [NodeName: MemberSize]] = [:]

    /// Checks that every node responds and can take part in the restore.
    ///
    /// - Parameters:
    ///   - leaders: the nodes that may host a cluster's first member. That member adds the other members, so its node
    ///     must know all other nodes.
    ///   - raisesRevision: whether the revisions of trees will be advanced (`--raise`).
    init(_ client: FlotillaClient, nodes names: [NodeName], leaders: [NodeName], raisesRevision: Bool) async throws {
        var nodes: [NodeName: Hello.Node] = [:]
        var peers: [NodeName: Set<NodeName>] = [:]
        var zones: [NodeName: String] = [:]
        var sizes: [ClusterName: [NodeName: MemberSize]] = [:]
        for name in names {
            do {
                let overview = try await client.overview(of: name, timeout: .seconds(10))
                (nodes[name], zones[name]) = (overview.node, overview.zone)
                peers[name] = Set(overview.peers.map(\.name) + [name])
                for member in overview.servers where member.state != "lost" {
                    sizes[member.cluster, default: [:]][name] = MemberSize(of: member)
                }
            } catch let error as FlotillaError {
                throw FlotillaError(error.code, "nothing was restored: node \(name) does not respond: \(error.message)")
            }
        }
        for leader in leaders {
            guard let stranger = names.first(where: { peers[leader]?.contains($0) != true }) else { continue }
            throw FlotillaError(
                .unreachable,
                """
                nothing was restored: node \(leader) does not know node \(stranger); their log output says why they \
                are not connected
                """
            )
        }
        let roster = try await client.roster(timeout: .seconds(10))
        let candidates = roster.candidates
        if let name = nodes.values.filter({ candidates.contains($0.id) }).map(\.name).min() {
            throw FlotillaError(.refused, "nothing was restored: \(Eligibility.Obstacle.candidate.reason(on: name))")
        }
        let hasFloors = names.allSatisfy { roster.currentDisk(of: $0)?.level ?? .original >= .healing }
        guard hasFloors || !raisesRevision else {
            throw FlotillaError(
                .unsupported,
                "nothing was restored: --raise needs the upgrade of all nodes to be finished (flotilla upgrade finish)")
        }
        self.init(nodes: nodes, zones: zones, hasFloors: hasFloors)
        memberSizes = sizes
    }

    init(nodes: [NodeName: Hello.Node], zones: [NodeName: String], hasFloors: Bool) {
        self.nodes = nodes
        self.hasFloors = hasFloors
        placement = Placement(on: Array(nodes.keys), zones: zones)
    }

    func has(_ node: NodeName) -> Bool { nodes[node] != nil }

    /// Returns whether the nodes have a member of a cluster that `isRestored` does not accept.
    func hasOtherClusters(
        in list: FlotillaClient.ClusterList, besides isRestored: (ClusterPage.Cluster) -> Bool
    ) -> Bool {
        list.clusters.contains { cluster in
            list.presence(of: cluster.id) != .lost && cluster.members.contains { has($0.node) } && !isRestored(cluster)
                && !cluster.name.isOfTrialRestore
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

    /// Chooses up to `size` nodes for a cluster that has had no members.
    func voters(of name: ClusterName, size: Int) -> [NodeName] {
        var placement = placement
        return placement.place(name, size: size)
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

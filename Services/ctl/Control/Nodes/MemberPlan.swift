import FlotillaFleet
import FlotillaWire

/// A plan of moves that spreads members evenly over zones and nodes.
struct MemberPlan: Sendable {
    private(set) var moves: [MemberMove] = []
    /// The clusters that are excluded from the plan, each with the reason.
    private(set) var skipped: [(cluster: ClusterName, reason: String)] = []
    /// The nodes that have no zone although other nodes have one. Members are not spread over zones meanwhile.
    private(set) var nodesWithoutZone: [NodeName] = []
    /// The clusters whose members may be moved.
    private var names: [ClusterName] = []
    /// For each cluster in `names`, the nodes of its voters and the nodes of its non-voters, after the moves planned so
    /// far.
    private var groups: [[[NodeName]]] = []
    private var targets: MemberTargets

    /// Plans the moves: first separates members that share a zone, and then evens out the number of members per node.
    ///
    /// - Parameter nodes: the nodes that may gain or lose members; `nil` for all active nodes that have responded.
    init(_ state: FleetState, on nodes: [NodeName]? = nil) {
        targets = MemberTargets(state, on: nodes)
        let unplaced = Set(state.clusters.flatMap { $0.members.map(\.node) }).filter { state.zone(of: $0) == nil }
        for cluster in state.clusters where cluster.hasMemberServer {
            if let member = cluster.members.first(where: { unplaced.contains($0.node) }) {
                skipped.append((cluster.name, "the zone of node \(member.node) is not known"))
            } else if cluster.leading?["open_moves"] ?? 0 > 0 {
                skipped.append((cluster.name, "a member is being moved"))
            } else {
                names.append(cluster.name)
                groups.append(cluster.groups)
            }
        }
        nodesWithoutZone = state.nodes.lackingZone.filter(targets.names.contains)
        for cluster in names.indices where nodesWithoutZone.isEmpty { separate(cluster, names[cluster]) }
        while level() {}
    }

    /// Plans to move members of a cluster that share a zone into zones with fewer of the cluster's members.
    private mutating func separate(_ cluster: Int, _ name: ClusterName) {
        for node in groups[cluster].joined().filter(targets.names.contains) {
            let better = targets.names.filter { gain(cluster, from: node, to: $0) ?? 0 > 0 }
            guard let next = better.min(by: { load($0) < load($1) }) else { continue }
            move(cluster, name, from: node, to: next)
        }
    }

    /// Plans to move one member from a heavily loaded node to a node that has at least two fewer members.
    ///
    /// - Returns: whether such a move was found.
    private mutating func level() -> Bool {
        let nodes = targets.names.sorted { load($0) < load($1) }
        for full in nodes.reversed() {
            for free in nodes {
                guard load(full).0 - load(free).0 > 1 else { break }
                let found = groups.indices.first { gain($0, from: full, to: free) ?? -1 >= 0 }
                guard let found else { continue }
                move(found, names[found], from: full, to: free)
                return true
            }
        }
        return false
    }

    /// Returns how much a move improves the cluster's spread over zones (see `MemberTargets.gain`). Returns `nil`
    /// unless the cluster has a member on `from` and none on `to`, and the member fills `to` to at most
    /// 80%.
    private func gain(_ cluster: Int, from: NodeName, to: NodeName) -> Int? {
        guard let group = groups[cluster].first(where: { $0.contains(from) }), !groups[cluster].joined().contains(to),
            targets.verdict(for: names[cluster], on: to, share: .optional) == .fits
        else { return nil }
        return targets.gain(from: from, to: to, among: group.filter { $0 != from })
    }

    private func load(_ node: NodeName) -> (Int, NodeName) { (targets.counts[node] ?? 0, node) }

    private mutating func move(_ cluster: Int, _ name: ClusterName, from: NodeName, to: NodeName) {
        groups[cluster] = groups[cluster].map { $0.map { $0 == from ? to : $0 } }
        let move = MemberMove(cluster: name, from: from, to: to)
        targets.plan(move)
        moves.append(move)
    }
}

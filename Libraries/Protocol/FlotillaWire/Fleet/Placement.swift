/// Chooses nodes for the members of clusters.
///
/// In order of priority, the placement prefers nodes that are up, zones in which the cluster has the fewest members,
/// nodes that would not use their reserve, and nodes with the fewest members. Without member counts, a hash of the
/// cluster name and the node name replaces the last criterion. Concurrent callers therefore choose the same nodes for
/// the same cluster, while different clusters are spread across the fleet.
package struct Placement: Sendable {
    /// The nodes that may receive members, sorted by name.
    package let nodes: [NodeName]
    /// The number of members on each node, including members that `place` has assigned, or `nil` if members are not
    /// counted.
    package private(set) var counts: [NodeName: Int]?
    private let down: Set<NodeName>
    private let tight: Set<NodeName>
    private let zones: [NodeName: String]

    /// Creates a placement that chooses among `nodes`.
    ///
    /// - Parameters:
    ///   - down: The nodes that are down.
    ///   - tight: The nodes that would have to use their reserve of memory or disk space.
    ///   - zones: The zones of `nodes`, and of any other nodes that host members.
    package init(
        on nodes: [NodeName], down: Set<NodeName> = [], tight: Set<NodeName> = [], zones: [NodeName: String],
        counts: [NodeName: Int]? = nil
    ) {
        self.nodes = Set(nodes).sorted()
        self.down = down
        self.tight = tight
        self.zones = zones
        self.counts = counts
    }

    /// Returns a copy of the placement that excludes the given nodes.
    package func without(_ others: [NodeName]) -> Placement {
        Placement(on: nodes.filter { !others.contains($0) }, down: down, tight: tight, zones: zones, counts: counts)
    }

    /// Returns how many of `others` are in the same zone as `node`, not counting `node` itself.
    package func neighbours(of node: NodeName, among others: [NodeName]) -> Int {
        others.count { $0 != node && zones[$0] ?? "" == zones[node] ?? "" }
    }

    /// Returns by how much a move reduces the number of other members that share the moved member's zone.
    package func gain(from: NodeName, to: NodeName, among others: [NodeName]) -> Int {
        neighbours(of: from, among: others) - neighbours(of: to, among: others)
    }

    /// Chooses `size` nodes for a new cluster, or all nodes if fewer are available.
    package mutating func place(_ cluster: ClusterName, size: Int) -> [NodeName] {
        var chosen: [NodeName] = []
        while chosen.count < size, let next = place(cluster, besides: chosen) { chosen.append(next) }
        return chosen
    }

    /// Chooses a node for one more member of a cluster.
    ///
    /// - Parameters:
    ///   - others: the nodes of the cluster's other members.
    ///   - old: the node of the member that is being replaced. That member does not count towards its zone.
    ///   - apart: the nodes whose zones the new member should avoid. The default is all of `others`.
    /// - Returns: `nil` if every node already hosts a member of the cluster.
    package mutating func place(
        _ cluster: ClusterName, besides others: [NodeName], insteadOf old: NodeName? = nil,
        apartFrom apart: [NodeName]? = nil
    ) -> NodeName? {
        let staying = (apart ?? others).filter { $0 != old }
        let ranks = nodes.filter { !others.contains($0) }.map { node in
            (
                down.contains(node) ? 1 : 0, neighbours(of: node, among: staying), tight.contains(node) ? 1 : 0,
                counts.map { UInt64(clamping: $0[node] ?? 0) } ?? Self.rank(of: node, for: cluster), node
            )
        }
        guard let best = ranks.min(by: <)?.4 else { return nil }
        counts?[best, default: 0] += 1
        return best
    }

    /// Returns a node's rank for a cluster. The node with the lowest rank is the first to receive a member, and is the
    /// preferred leader.
    package static func rank(of node: NodeName, for cluster: ClusterName) -> UInt64 { hash("\(cluster)@\(node)") }

    /// Returns a hash that is the same in every process, and that differs widely for similar strings.
    static func hash(_ text: String) -> UInt64 {
        var hash: UInt64 = 0xcbf2_9ce4_8422_2325
        for byte in text.utf8 { hash = (hash ^ UInt64(byte)) &* 0x100_0000_01b3 }
        // Without this mixing step, the last bytes would hardly affect the high bits.
        for _ in 0..<2 { hash = (hash ^ (hash >> 32)) &* 0x9e37_79b9_7f4a_7c15 }
        return hash ^ (hash >> 32)
    }
}

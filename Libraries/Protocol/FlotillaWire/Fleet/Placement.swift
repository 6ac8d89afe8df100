/// Chooses nodes for the members of clusters.
///
/// Nodes that are up come first, then zones in which the cluster has the fewest members, then nodes that need no reserve,
/// then the nodes with the fewest members. Where members are not counted, a hash of the cluster's name decides instead. So
/// all who place one cluster at the same time choose the same nodes, and different clusters are spread over the fleet.
package struct Placement: Sendable {
    /// The nodes that may get members, in order of their names.
    package let nodes: [NodeName]
    /// How many members each node has, with those that were placed there; `nil` if they are not counted.
    package private(set) var counts: [NodeName: Int]?
    private let down: Set<NodeName>
    private let tight: Set<NodeName>
    private let zones: [NodeName: String]

    /// - Parameters:
    ///   - down: those of the nodes that are not up.
    ///   - tight: those that would use their reserve of memory or disk space.
    ///   - zones: the zones of these nodes and of others that have members.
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

    /// The same placement, in which some nodes get no members.
    package func without(_ others: [NodeName]) -> Placement {
        Placement(on: nodes.filter { !others.contains($0) }, down: down, tight: tight, zones: zones, counts: counts)
    }

    /// How many of these nodes are in the zone of another one.
    package func neighbours(of node: NodeName, among others: [NodeName]) -> Int {
        others.count { $0 != node && zones[$0] ?? "" == zones[node] ?? "" }
    }

    /// How many fewer of the other members share a member's zone after its move.
    package func gain(from: NodeName, to: NodeName, among others: [NodeName]) -> Int {
        neighbours(of: from, among: others) - neighbours(of: to, among: others)
    }

    /// Chooses the nodes of a new cluster; all if there are fewer than `size`.
    package mutating func place(_ cluster: ClusterName, size: Int) -> [NodeName] {
        var chosen: [NodeName] = []
        while chosen.count < size, let next = place(cluster, besides: chosen) { chosen.append(next) }
        return chosen
    }

    /// Chooses a node for one more member of a cluster.
    ///
    /// - Parameters:
    ///   - others: the nodes of its other members.
    ///   - old: the node of a member that the new one replaces. Its zone is free.
    ///   - apart: those of the others with which it should share no zone; all by default.
    /// - Returns: `nil` if all nodes have a member.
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

    /// Orders the nodes for one cluster. The lowest is the first to get a member, and should lead.
    package static func rank(of node: NodeName, for cluster: ClusterName) -> UInt64 { hash("\(cluster)@\(node)") }

    /// A number that is the same in every process, and differs widely for texts that are alike.
    static func hash(_ text: String) -> UInt64 {
        var hash: UInt64 = 0xcbf2_9ce4_8422_2325
        for byte in text.utf8 { hash = (hash ^ UInt64(byte)) &* 0x100_0000_01b3 }
        // The last letters alone would hardly change the high bits.
        for _ in 0..<2 { hash = (hash ^ (hash >> 32)) &* 0x9e37_79b9_7f4a_7c15 }
        return hash ^ (hash >> 32)
    }
}

import FlotillaWire

/// Tracks which clusters exist, according to the nodes' cluster lists.
///
/// A cluster that no node lists has either been deleted, or its nodes are down. The archiver may stop tracking only a
/// deleted cluster. For any other cluster, it must report that the cluster is not being archived.
struct ClusterRegister {
    /// A cluster is considered deleted after its nodes have responded this many times without listing the cluster.
    static let missesMax = 60

    private struct Entry {
        var nodes: [NodeName]
        var misses = 0
    }

    private var known: [ClusterID: Entry] = [:]

    /// Returns whether all nodes, or a majority of the cluster's nodes, have responded without listing the cluster.
    /// Such a cluster has probably been deleted.
    func isMissed(_ cluster: ClusterID) -> Bool { known[cluster]?.misses != 0 }

    /// Records the result of one poll of all nodes (a `FleetSurvey`).
    ///
    /// - Parameters:
    ///   - found: the clusters that the nodes have listed.
    ///   - nodes: the nodes that have responded.
    ///   - isComplete: whether all nodes of the fleet have responded.
    /// - Returns: the clusters that are newly considered deleted.
    mutating func update(_ found: [ClusterView], from nodes: Set<NodeName>, isComplete: Bool = false) -> [ClusterID] {
        for cluster in found { known[cluster.id] = Entry(nodes: cluster.nodes) }
        let identities = Set(found.map(\.id))
        var deleted: [ClusterID] = []
        for id in known.keys.filter({ !identities.contains($0) }).sorted() {
            guard var entry = known[id], isComplete || entry.nodes.count(where: nodes.contains) * 2 > entry.nodes.count
            else {
                continue
            }
            entry.misses += 1
            known[id] = entry.misses < Self.missesMax ? entry : nil
            if entry.misses >= Self.missesMax { deleted.append(id) }
        }
        return deleted
    }
}

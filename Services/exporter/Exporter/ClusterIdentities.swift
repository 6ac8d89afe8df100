import FlotillaClient
import FlotillaWire

/// Maps members to the IDs of their clusters. A node's overview gives only the name of each member's cluster, and
/// several clusters may have the same name.
struct ClusterIdentities: Sendable {
    private let clusters: [ClusterName: [ClusterPage.Cluster]]
    private var servers: [ServerUID: ClusterID] = [:]

    /// Creates the mapping from a list of clusters.
    ///
    /// - Parameter servers: the UIDs of each cluster's members. Nodes before release 0.3 do not report them.
    init(clusters: [ClusterPage.Cluster] = [], servers: [ClusterID: [ServerUID]] = [:]) {
        self.clusters = Dictionary(grouping: clusters, by: \.name)
        for (cluster, uids) in servers {
            for uid in uids { self.servers[uid] = cluster }
        }
    }

    init(_ list: FlotillaClient.ClusterList) {
        self.init(clusters: list.clusters, servers: list.servers.mapValues { $0.map(\.uid) })
    }

    /// Returns the ID of a member's cluster, or `nil` if the cluster list has no cluster with that name.
    func cluster(of server: NodeOverview.Server) -> ClusterID? {
        if let id = servers[server.uid] { return id }
        // Fall back to matching by name, because the member's node runs an earlier release, or the member was created
        // after the list was fetched.
        let named = clusters[server.cluster, default: []]
        return (named.first { $0.members.contains(server.id) } ?? named.first)?.id
    }

    /// Returns the names of the nodes on which the cluster has members, or an empty array if the cluster is not in the
    /// list.
    func nodes(of id: ClusterID?, named name: ClusterName) -> [String] {
        clusters[name]?.first { $0.id == id }?.members.map(\.node.description) ?? []
    }
}

import NIOCore

/// A page of the clusters that have a member on a node.
public struct ClusterPage: Equatable, Sendable, WireCodable {
    /// A summary of one cluster, as known to the responding node.
    public struct Cluster: Equatable, Sendable {
        /// The cluster's unique ID.
        public var id: ClusterID
        /// The cluster's name.
        public var name: ClusterName
        /// The name under which the cluster's state machine is registered on the nodes.
        public var machine: String
        /// The cluster's leader, or `nil` if the node knows no leader.
        public var leader: ServerID?
        /// The cluster's members, as known to the node.
        public var members: [ServerID]
        /// The state machine version that the node's member runs, or `nil` in a list of registered names.
        public var version: MachineVersion?

        /// Creates a summary of a cluster.
        public init(
            id: ClusterID, name: ClusterName, machine: String, leader: ServerID?, members: [ServerID],
            version: MachineVersion? = nil
        ) {
            self.version = version
            self.id = id
            self.name = name
            self.machine = machine
            self.leader = leader
            self.members = members
        }
    }

    /// The clusters on this page, sorted by name.
    public var clusters: [Cluster]
    /// Whether more clusters follow on another page.
    public var more: Bool

    /// Creates a page of clusters.
    public init(clusters: [Cluster], more: Bool) {
        self.clusters = clusters
        self.more = more
    }

    public func encode(into buffer: inout ByteBuffer) {
        buffer.writeBool(more)
        buffer.writeList(clusters) { buffer, cluster in
            buffer.writeIdentifier(cluster.id)
            buffer.writeText(cluster.name.description)
            buffer.writeText(cluster.machine)
            buffer.writeBool(cluster.leader != nil)
            if let leader = cluster.leader { buffer.writeServerID(leader) }
            buffer.writeList(cluster.members) { $0.writeServerID($1) }
        }
        let versions = clusters.compactMap(\.version)
        guard !versions.isEmpty, versions.count == clusters.count else { return }
        buffer.writeBool(true)
        buffer.writeList(versions) { $0.writeLittle($1.rawValue) }
    }

    public init(from reader: inout WireReader) throws(WireError) {
        let more = try reader.bool()
        let clusters = try reader.list(limit: Limits.clustersPerPage) { (reader) throws(WireError) -> Cluster in
            Cluster(
                id: try reader.identifier(), name: try reader.clusterName(), machine: try reader.string(),
                leader: try reader.bool() ? try reader.serverID() : nil,
                members: try reader.list(limit: Limits.members) { (reader) throws(WireError) -> ServerID in
                    try reader.serverID()
                })
        }
        self.init(clusters: clusters, more: more)
        guard reader.hasAddedFields() else { return }
        let versions = try reader.list(limit: Limits.clustersPerPage) { (reader) throws(WireError) -> MachineVersion in
            MachineVersion(try reader.integer())
        }
        guard versions.count == clusters.count else {
            throw WireError(.malformed, "\(versions.count) versions of \(clusters.count) clusters")
        }
        for (position, version) in versions.enumerated() { self.clusters[position].version = version }
    }
}

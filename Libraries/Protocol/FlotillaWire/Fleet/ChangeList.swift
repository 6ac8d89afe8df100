import NIOCore

/// The clusters whose member on a node has changed since the client's previous `listChanges` request.
///
/// A member changes when it is created or deleted, and when its state, term, leader, configuration, last entry or
/// applied index changes.
package struct ChangeList: Equatable, Sendable, WireCodable {
    /// A cluster whose member has changed.
    package struct Cluster: Hashable, Sendable {
        package var id: ClusterID
        package var name: ClusterName

        package init(id: ClusterID, name: ClusterName) {
            self.id = id
            self.name = name
        }
    }

    /// The number to pass to the next request.
    package var number: UInt64
    /// The changed clusters, which may contain duplicates. `nil` if the node cannot tell, because this is the
    /// connection's first request or because too many members have changed. Any member may then have changed, and the
    /// connection may hold no Raft logs.
    package var clusters: [Cluster]?

    package init(number: UInt64, clusters: [Cluster]?) {
        self.number = number
        self.clusters = clusters
    }

    package func encode(into buffer: inout ByteBuffer) {
        buffer.writeLittle(number)
        buffer.writeBool(clusters != nil)
        guard let clusters else { return }
        buffer.writeList(clusters) { buffer, cluster in
            buffer.writeIdentifier(cluster.id)
            buffer.writeText(cluster.name.description)
        }
    }

    package init(from reader: inout WireReader) throws(WireError) {
        number = try reader.integer()
        guard try reader.bool() else { return }
        clusters = try reader.list(limit: Limits.listedChanges) { (reader) throws(WireError) -> Cluster in
            Cluster(id: try reader.identifier(), name: try reader.clusterName())
        }
    }
}

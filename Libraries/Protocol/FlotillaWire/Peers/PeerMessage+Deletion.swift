import NIOCore

extension PeerMessage {
    /// A deleted cluster, and the log entry that deleted the cluster.
    package struct DeletedCluster: Equatable, Sendable {
        package var cluster: ClusterID
        /// The index of the log entry that deleted the cluster.
        package var index: LogIndex
        /// The term of the log entry that deleted the cluster.
        package var term: Term
        /// The random ID that the cluster received at its latest recovery from quorum loss, if any. The ID tells which
        /// of several separately recovered logs contains the deletion entry. Only `clustersDeleted` transmits this
        /// field.
        package var history: HistoryID?

        package init(cluster: ClusterID, index: LogIndex, term: Term) {
            self.cluster = cluster
            self.index = index
            self.term = term
        }
    }

    static func deletedClusters(from reader: inout WireReader) throws(WireError) -> [DeletedCluster] {
        var clusters: [DeletedCluster] = try reader.values(limit: Limits.clustersPerPage)
        try reader.readHistories(of: &clusters, \.history)
        return clusters
    }
}

extension PeerMessage.DeletedCluster: WireCodable {
    package func encode(into buffer: inout ByteBuffer) {
        buffer.writeIdentifier(cluster)
        buffer.writeLittle(index.rawValue)
        buffer.writeLittle(term.rawValue)
    }

    package init(from reader: inout WireReader) throws(WireError) {
        let cluster: ClusterID = try reader.identifier()
        let index = try reader.index()
        guard index > .zero else { throw WireError(.malformed, "a cluster that ended at index 0") }
        self.init(cluster: cluster, index: index, term: try reader.term())
    }
}

extension PeerMessage {
    /// A member that was excluded when `ServerControl.shrink` made another member, the survivor, the cluster's only
    /// member.
    package struct Exclusion: Equatable, Sendable, WireCodable {
        package var cluster: ClusterID
        package var server: ServerUID
        /// The lowest 61 bits of the survivor's member ID.
        package var survivor: UInt64

        package init(cluster: ClusterID, server: ServerUID, survivor: UInt64) {
            self.cluster = cluster
            self.server = server
            self.survivor = survivor
        }

        package func encode(into buffer: inout ByteBuffer) {
            buffer.writeIdentifier(cluster)
            buffer.writeIdentifier(server)
            buffer.writeLittle(survivor)
        }

        package init(from reader: inout WireReader) throws(WireError) {
            self.init(
                cluster: try reader.identifier(), server: try reader.identifier(), survivor: try reader.integer())
        }
    }

    static func excluded(from reader: inout WireReader) throws(WireError) -> [Exclusion] {
        try reader.list(limit: Limits.clustersPerPage) { (reader) throws(WireError) -> Exclusion in
            try Exclusion(from: &reader)
        }
    }
}

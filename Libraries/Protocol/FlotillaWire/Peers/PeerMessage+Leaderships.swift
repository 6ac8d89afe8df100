import NIOCore

extension PeerMessage {
    /// A page of the clusters that have a member on both the sending and the receiving node, with each cluster's leader
    /// as known to the sender.
    package struct Leaderships: Equatable, Sendable {
        package struct Cluster: Equatable, Sendable {
            package var cluster: ClusterID
            /// The sender's member of the cluster.
            package var server: ServerUID
            /// The current term of the sender's member.
            package var term: Term
            /// The leader that the sender's member follows, or that member itself if it is the leader.
            package var leader: ServerUID?
            package var history: HistoryID?

            package init(cluster: ClusterID, server: ServerUID, term: Term, leader: ServerUID?) {
                self.cluster = cluster
                self.server = server
                self.term = term
                self.leader = leader
            }
        }

        /// Whether the receiver should respond with its own list of leaders.
        package var wantsAnswer: Bool
        /// Whether this is the last page. The receiver must not consider a cluster missing before the last page
        /// arrives.
        package var isLast: Bool
        package var clusters: [Cluster]

        package init(wantsAnswer: Bool, isLast: Bool, clusters: [Cluster]) {
            self.wantsAnswer = wantsAnswer
            self.isLast = isLast
            self.clusters = clusters
        }
    }
}

extension PeerMessage.Leaderships: WireCodable {
    package func encode(into buffer: inout ByteBuffer) {
        buffer.writeBool(wantsAnswer)
        buffer.writeBool(isLast)
        buffer.writeList(clusters) { buffer, cluster in
            buffer.writeIdentifier(cluster.cluster)
            buffer.writeIdentifier(cluster.server)
            buffer.writeLittle(cluster.term.rawValue)
            buffer.writeIdentifier(optional: cluster.leader)
        }
        buffer.writeHistories(clusters.map(\.history))
    }

    package init(from reader: inout WireReader) throws(WireError) {
        self.init(
            wantsAnswer: try reader.bool(), isLast: try reader.bool(),
            clusters: try reader.list(limit: Limits.clustersPerPage) { (reader) throws(WireError) -> Cluster in
                Cluster(
                    cluster: try reader.identifier(), server: try reader.identifier(), term: try reader.term(),
                    leader: try reader.optionalIdentifier())
            })
        try reader.readHistories(of: &clusters, \.history)
    }
}

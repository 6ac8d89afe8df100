import NIOCore

/// A node's report on its own health and on its view of the fleet.
package struct NodeReport: Equatable, Sendable, WireCodable {
    /// The nodes that the sender has been unable to reach for `replace-after-seconds`.
    package var silent: [NodeID] = []
    /// Whether the sender lacks memory or disk space, or has a slow disk.
    package var isTroubled = false
    /// A hash of the nodes that must take part in a census, which collects all cluster names to create the catalogue.
    /// The value is 0 while the sender cannot take part.
    package var electorate: UInt64 = 0
    /// The cluster ID of the catalogue if the sender hosts the catalogue's leader, and otherwise `nil`.
    package var catalogue: ClusterID?
    /// The term of the catalogue's leader.
    package var term = Term.zero

    package init() {}

    package func encode(into buffer: inout ByteBuffer) {
        buffer.writeList(silent) { $0.writeIdentifier($1) }
        buffer.writeBool(isTroubled)
        buffer.writeLittle(electorate)
        buffer.writeIdentifier(optional: catalogue)
        buffer.writeLittle(term.rawValue)
    }

    package init(from reader: inout WireReader) throws(WireError) {
        silent = try reader.identifiers(limit: Limits.rosterNodes)
        isTroubled = try reader.bool()
        electorate = try reader.integer()
        catalogue = try reader.optionalIdentifier()
        term = try reader.term()
    }
}

/// A member that has no leader. The cluster may have moved to nodes that the member does not know.
package struct Stray: Equatable, Sendable, WireCodable {
    package var cluster: ClusterID
    package var server: ServerUID
    package var term: Term
    /// The random ID that the member's cluster received at its latest recovery from quorum loss, if any. The ID
    /// distinguishes logs that were recovered separately. It is encoded after the whole list of `Stray` values.
    package var history: HistoryID?

    package init(cluster: ClusterID, server: ServerUID, term: Term, history: HistoryID? = nil) {
        self.history = history
        self.cluster = cluster
        self.server = server
        self.term = term
    }

    package func encode(into buffer: inout ByteBuffer) {
        buffer.writeIdentifier(cluster)
        buffer.writeIdentifier(server)
        buffer.writeLittle(term.rawValue)
    }

    package init(from reader: inout WireReader) throws(WireError) {
        self.init(cluster: try reader.identifier(), server: try reader.identifier(), term: try reader.term())
    }
}

/// A cluster that expects to have a member on a particular node.
package struct Duty: Hashable, Sendable, WireCodable {
    /// The maximum number of `Duty` values that a node reports. This many fit into a frame even with names of maximum
    /// length.
    package static let limit = 60_000

    package var cluster: ClusterName
    /// The cluster's member on the node, or `nil` if the member has yet to be added.
    package var member: ServerUID?

    package init(cluster: ClusterName, member: ServerUID?) {
        self.cluster = cluster
        self.member = member
    }

    package func encode(into buffer: inout ByteBuffer) {
        buffer.writeText(cluster.description)
        buffer.writeIdentifier(optional: member)
    }

    package init(from reader: inout WireReader) throws(WireError) {
        self.init(cluster: try reader.clusterName(), member: try reader.optionalIdentifier())
    }
}

/// A page of the cluster names that a node reports in a census, which collects the names from all nodes to create the
/// catalogue.
package struct CensusPage: Equatable, Sendable, WireCodable {
    package var number: UInt32 = 0
    package var isLast = false
    /// The cluster ID of the catalogue if `rows` come from the sender's member of that catalogue, or `nil` if `rows`
    /// list the clusters that the sender hosts.
    package var catalogue: ClusterID?
    /// The term of the last log entry of the sender's catalogue member. `lastIndex` is the index of that entry.
    package var lastTerm = Term.zero
    package var lastIndex = LogIndex.zero
    package var rows: [Registration]

    package init(rows: [Registration]) { self.rows = rows }

    package func encode(into buffer: inout ByteBuffer) {
        buffer.writeLittle(number)
        buffer.writeBool(isLast)
        buffer.writeIdentifier(optional: catalogue)
        buffer.writeLittle(lastTerm.rawValue)
        buffer.writeLittle(lastIndex.rawValue)
        buffer.writeList(rows) { $1.encode(into: &$0) }
    }

    package init(from reader: inout WireReader) throws(WireError) {
        number = try reader.integer()
        isLast = try reader.bool()
        catalogue = try reader.optionalIdentifier()
        lastTerm = try reader.term()
        lastIndex = try reader.index()
        rows = try reader.values(limit: Limits.clustersPerPage)
    }
}

import NIOCore

/// How a node sees itself and its fleet.
package struct NodeReport: Equatable, Sendable, WireCodable {
    /// The nodes that it has not heard for `replace-after-seconds`.
    package var silent: [NodeID] = []
    /// Whether it has no room, or a slow disk.
    package var isTroubled = false
    /// A hash of the nodes that must take part in a census; 0 while it can't take part.
    package var electorate: UInt64 = 0
    /// The catalogue that it leads, and the term.
    package var catalogue: ClusterID?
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

/// A server without a leader. Its cluster may have moved to nodes that it does not know.
package struct Stray: Equatable, Sendable, WireCodable {
    package var cluster: ClusterID
    package var server: ServerUID
    package var term: Term
    /// It is encoded after the list of strays.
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

/// A cluster that counts on a node.
package struct Duty: Hashable, Sendable, WireCodable {
    /// How many a node reports. So many fit into a frame with the longest names.
    package static let limit = 60_000

    package var cluster: ClusterName
    /// Its member there; `nil` if the cluster is still to grow onto the node.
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

/// Some of the names that a node reports in a census.
package struct CensusPage: Equatable, Sendable, WireCodable {
    package var number: UInt32 = 0
    package var isLast = false
    /// The catalogue whose copy has these rows; `nil` if they stand for the node's servers.
    package var catalogue: ClusterID?
    /// The last entry of that copy.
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

import NIOCore

/// A node's response to a `FleetRequest`.
package enum FleetResponse: Equatable, Sendable {
    case search(ClusterSearch)
    case servers(ServerPage)
    case changes(ChangeList)
    case roster(Roster)

    package var frameType: FrameType {
        switch self {
        case .search: .clusterSearch
        case .servers: .serverPage
        case .changes: .changeList
        case .roster: .rosterRead
        }
    }

    package func encodeBody(into buffer: inout ByteBuffer) {
        switch self {
        case .search(let value): value.encode(into: &buffer)
        case .servers(let value): value.encode(into: &buffer)
        case .changes(let value): value.encode(into: &buffer)
        case .roster(let value): value.encode(into: &buffer)
        }
    }

    /// Decodes the body of a frame, or returns `nil` if the frame type does not belong to this enumeration.
    package static func decode(_ type: FrameType, body: ByteBuffer) throws(WireError) -> FleetResponse? {
        var reader = WireReader(body)
        switch type {
        case .clusterSearch: return .search(try ClusterSearch(from: &reader))
        case .serverPage: return .servers(try ServerPage(from: &reader))
        case .changeList: return .changes(try ChangeList(from: &reader))
        case .rosterRead: return .roster(try Roster(from: &reader))
        default: return nil
        }
    }
}

/// The result of searching the fleet for a cluster name.
package struct ClusterSearch: Equatable, Sendable, WireCodable {
    /// A member of a cluster with the name, or `nil` if none of the responding nodes hosts such a member.
    package var holder: ServerSummary?
    /// The nodes proposed for a new cluster. The list is shorter than requested if the fleet has too few active nodes.
    package var proposal: [NodeName]
    /// The number of proposed nodes that are up and have free capacity. These nodes come first in `proposal`.
    package var upCount: Int
    /// The reason why a cluster cannot currently be created on the proposed nodes, or an empty string.
    package var obstacle: String
    /// Whether the name is registered in the catalogue although none of the responding nodes hosts a cluster with the
    /// name.
    package var isRegistered = false
    /// Whether the node has neither peers nor members. Such a node may be new, or may have lost its data directory and
    /// therefore all knowledge of its fleet.
    package var isFromBlankNode = false
    /// The IDs of the node's fleet.
    package var fleets: [FleetID] = []
    /// Whether the fleet has had a tree with the name, other than the cluster of `holder`.
    package var hadEarlierTree = false

    package init(
        holder: ServerSummary? = nil, proposal: [NodeName] = [], upCount: Int = 0,
        obstacle: String = ""
    ) {
        self.holder = holder
        self.proposal = proposal
        self.upCount = upCount
        self.obstacle = obstacle
    }

    package func encode(into buffer: inout ByteBuffer) {
        buffer.writeBool(holder != nil)
        holder?.encode(into: &buffer)
        buffer.writeList(proposal) { $0.writeText($1.description) }
        buffer.writeLittle(UInt8(clamping: upCount))
        // An unused flag.
        buffer.writeBool(false)
        buffer.writeTruncatedText(obstacle, limit: Limits.errorMessageBytes)
        guard isRegistered || isFromBlankNode || !fleets.isEmpty || hadEarlierTree else { return }
        buffer.writeBool(true)
        buffer.writeBool(isRegistered)
        buffer.writeBool(isFromBlankNode)
        buffer.writeList(fleets) { $0.writeIdentifier($1) }
        if hadEarlierTree { buffer.write(.earlierTree) }
    }

    package init(from reader: inout WireReader) throws(WireError) {
        self.init(
            holder: try reader.bool() ? try ServerSummary(from: &reader) : nil,
            proposal: try reader.list(limit: Limits.members) { (reader) throws(WireError) in try reader.nodeName() },
            upCount: Int(try reader.integer(as: UInt8.self)))
        _ = try reader.bool()
        obstacle = try reader.string(limit: Limits.errorMessageBytes)
        guard reader.hasAddedFields() else { return }
        isRegistered = try reader.bool()
        isFromBlankNode = try reader.bool()
        fleets = try reader.identifiers(limit: Limits.rosterNodes)
        hadEarlierTree = reader.consumeTag(.earlierTree)
    }
}

/// A page of the members that a node hosts.
package struct ServerPage: Equatable, Sendable, WireCodable {
    /// The members, sorted by cluster name. Members with the same cluster name are never split across pages.
    package var servers: [ServerSummary]
    /// Whether more members follow on another page.
    package var more: Bool
    /// Whether the node remembers the log entry that deleted the cluster whose ID is in the request.
    package var isDeleted: Bool
    /// Whether the node runs on a candidate data directory, and so lacks the members of the current directory with the
    /// same node name. Only `inspectCluster` reports this flag.
    package var isFromCandidate = false

    package init(servers: [ServerSummary], more: Bool = false, isDeleted: Bool = false) {
        self.servers = servers
        self.more = more
        self.isDeleted = isDeleted
    }

    package func encode(into buffer: inout ByteBuffer) {
        buffer.writeList(servers) { $1.encode(into: &$0) }
        buffer.writeBool(more)
        buffer.writeBool(isDeleted)
        defer { if isFromCandidate { buffer.write(.candidate) } }
        guard servers.contains(where: { $0.intent != nil || $0.isRestored || !$0.obstacle.isEmpty }) else { return }
        buffer.writeBool(true)
        for server in servers {
            buffer.writeBool(server.intent != nil)
            server.intent?.encode(into: &buffer)
            buffer.writeTruncatedText(server.shortage, limit: Limits.errorMessageBytes)
            buffer.writeBool(server.isRestored)
        }
        guard servers.contains(where: { !$0.obstacle.isEmpty }) else { return }
        buffer.write(.obstacles)
        for server in servers { buffer.writeTruncatedText(server.obstacle, limit: Limits.errorMessageBytes) }
    }

    package init(from reader: inout WireReader) throws(WireError) {
        self.init(servers: try reader.serverSummaries(), more: try reader.bool(), isDeleted: try reader.bool())
        try readAdditions(from: &reader)
        isFromCandidate = reader.consumeTag(.candidate)
    }

    private mutating func readAdditions(from reader: inout WireReader) throws(WireError) {
        guard reader.hasAddedFields() else { return }
        for position in servers.indices {
            servers[position].intent = try reader.bool() ? try Intent(from: &reader) : nil
            servers[position].shortage = try reader.string(limit: Limits.errorMessageBytes)
            servers[position].isRestored = try reader.bool()
        }
        guard reader.consumeTag(.obstacles) else { return }
        for position in servers.indices {
            servers[position].obstacle = try reader.string(limit: Limits.errorMessageBytes)
        }
    }
}

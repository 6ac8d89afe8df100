import NIOCore

/// The answer of a node to a `FleetRequest`.
@_documentation(visibility: internal)
public enum FleetResponse: Equatable, Sendable {
    case search(ClusterSearch)
    case servers(ServerPage)
    case roster(Roster)

    public var frameType: FrameType {
        switch self {
        case .search: .clusterSearch
        case .servers: .serverPage
        case .roster: .rosterRead
        }
    }

    public func encodeBody(into buffer: inout ByteBuffer) {
        switch self {
        case .search(let value): value.encode(into: &buffer)
        case .servers(let value): value.encode(into: &buffer)
        case .roster(let value): value.encode(into: &buffer)
        }
    }

    /// Reads the body of a frame; `nil` if its type is not one of these.
    public static func decode(_ type: FrameType, body: ByteBuffer) throws(WireError) -> FleetResponse? {
        var reader = WireReader(body)
        switch type {
        case .clusterSearch: return .search(try ClusterSearch(from: &reader))
        case .serverPage: return .servers(try ServerPage(from: &reader))
        case .rosterRead: return .roster(try Roster(from: &reader))
        default: return nil
        }
    }
}

/// What a node has found out about the name of a cluster.
@_documentation(visibility: internal)
public struct ClusterSearch: Equatable, Sendable, WireCodable {
    /// A server that holds the name; `nil` if no node that has answered has one.
    public var holder: ServerSummary?
    /// The nodes for a new cluster. Fewer than were asked for if the fleet has no more that are active.
    public var proposal: [NodeName]
    /// How many of the proposed nodes are up. They come first.
    public var upCount: Int
    /// Whether nodes are up that can't be asked, because they have an earlier release.
    public var hasOlderNodes: Bool
    /// Why no cluster may be started on the proposed nodes now; empty if one may.
    public var obstacle: String
    /// Whether the catalogue has the name although no node that has answered holds it.
    package var isRegistered = false
    /// Whether the node has neither peers nor servers. It may be new, or have lost its disk and with it its fleet.
    package var isFromBlankNode = false
    /// The identities of the node's fleet.
    package var fleets: [FleetID] = []

    public init(
        holder: ServerSummary? = nil, proposal: [NodeName] = [], upCount: Int = 0, hasOlderNodes: Bool = false,
        obstacle: String = ""
    ) {
        self.holder = holder
        self.proposal = proposal
        self.upCount = upCount
        self.hasOlderNodes = hasOlderNodes
        self.obstacle = obstacle
    }

    public func encode(into buffer: inout ByteBuffer) {
        buffer.writeBool(holder != nil)
        holder?.encode(into: &buffer)
        buffer.writeList(proposal) { $0.writeText($1.description) }
        buffer.writeLittle(UInt8(clamping: upCount))
        buffer.writeBool(hasOlderNodes)
        buffer.writeText(obstacle, limit: Limits.errorMessageBytes)
        guard isRegistered || isFromBlankNode || !fleets.isEmpty else { return }
        buffer.writeBool(true)
        buffer.writeBool(isRegistered)
        buffer.writeBool(isFromBlankNode)
        buffer.writeList(fleets) { $0.writeIdentifier($1) }
    }

    public init(from reader: inout WireReader) throws(WireError) {
        self.init(
            holder: try reader.bool() ? try ServerSummary(from: &reader) : nil,
            proposal: try reader.list(limit: Limits.members) { (reader) throws(WireError) in try reader.nodeName() },
            upCount: Int(try reader.integer(as: UInt8.self)), hasOlderNodes: try reader.bool(),
            obstacle: try reader.string(limit: Limits.errorMessageBytes))
        guard reader.hasAddedFields() else { return }
        isRegistered = try reader.bool()
        isFromBlankNode = try reader.bool()
        fleets = try reader.identifiers(limit: Limits.rosterNodes)
    }
}

/// Servers of a node.
@_documentation(visibility: internal)
public struct ServerPage: Equatable, Sendable, WireCodable {
    /// In order of their clusters' names. A page has all servers of a name or none.
    public var servers: [ServerSummary]
    /// Whether more servers follow.
    public var more: Bool
    /// Whether the node remembers the entry that has ended the cluster which the request names.
    public var isDeleted: Bool
    /// Whether the node runs on a candidate disk, and so lacks the servers of its name. Only `inspectCluster` reports this.
    package var isFromCandidate = false

    public init(servers: [ServerSummary], more: Bool = false, isDeleted: Bool = false) {
        self.servers = servers
        self.more = more
        self.isDeleted = isDeleted
    }

    public func encode(into buffer: inout ByteBuffer) {
        buffer.writeList(servers) { $1.encode(into: &$0) }
        buffer.writeBool(more)
        buffer.writeBool(isDeleted)
        defer { if isFromCandidate { buffer.write(.candidate) } }
        guard servers.contains(where: { $0.intent != nil || $0.isRestored || !$0.obstacle.isEmpty }) else { return }
        buffer.writeBool(true)
        for server in servers {
            buffer.writeBool(server.intent != nil)
            server.intent?.encode(into: &buffer)
            buffer.writeText(server.shortage, limit: Limits.errorMessageBytes)
            buffer.writeBool(server.isRestored)
        }
        guard servers.contains(where: { !$0.obstacle.isEmpty }) else { return }
        buffer.write(.obstacles)
        for server in servers { buffer.writeText(server.obstacle, limit: Limits.errorMessageBytes) }
    }

    public init(from reader: inout WireReader) throws(WireError) {
        self.init(servers: try reader.serverSummaries(), more: try reader.bool(), isDeleted: try reader.bool())
        try readAdditions(from: &reader)
        isFromCandidate = reader.take(.candidate)
    }

    private mutating func readAdditions(from reader: inout WireReader) throws(WireError) {
        guard reader.hasAddedFields() else { return }
        for position in servers.indices {
            servers[position].intent = try reader.bool() ? try Intent(from: &reader) : nil
            servers[position].shortage = try reader.string(limit: Limits.errorMessageBytes)
            servers[position].isRestored = try reader.bool()
        }
        guard reader.take(.obstacles) else { return }
        for position in servers.indices {
            servers[position].obstacle = try reader.string(limit: Limits.errorMessageBytes)
        }
    }
}

import NIOCore

/// A message from one node to another, about the nodes themselves or about their servers as a whole.
@_documentation(visibility: internal)
public enum PeerMessage: Equatable, Sendable {
    /// Asks for a sign of life, and tells a digest of the leaders that the sender knows.
    case ping(Ping)
    /// The answer to a ping, with the digest of the node that answers.
    case pong(Ping)
    /// The leaders of the clusters that both nodes share, as the sender knows them.
    case leaderships(Leaderships)
    /// These servers of the sender have stopped; the sender itself goes on.
    case serverStopped([ServerUID])
    /// The sender is stopping.
    case goodbye
    /// Asks the receiver to host a member of a cluster.
    case startServer(StartServer)
    /// The answer to `startServer`, with the same correlation.
    case startServerReply(StartServerReply)
    /// Deletes the receiver's server of a cluster that could not be formed. The receiver ignores it if the server's log
    /// has a command.
    case deleteServer(ClusterID)
    /// The answer to a consensus message for a server that the sender of this answer does not host.
    case unknownServer(ServerUID, ClusterID)
    /// These clusters were deleted.
    case clustersDeleted([DeletedCluster])
    /// The sender has no data of these clusters any more, and will never host them again. It answers `clustersDeleted`.
    case deletionsHeard([ClusterID])
    /// The state machines that are registered at the sender, and the versions that clusters may run as far as it knows.
    case machines([Machine], approved: [Approval] = [])
    /// A command that the auxiliary part of a member on the sender wants appended. The server is the receiver's, which
    /// the sender takes for the leader. There is no answer.
    case forwardedCommand(ServerUID, ClusterID, ByteBuffer)
    /// These servers of the sender are corrupt. They never vote or acknowledge entries again.
    case serversLost([ServerUID])
    /// These servers of the receiver were excluded when the sender's member was made the only one of its cluster. They
    /// must never vote or lead again.
    case leftBehind([LeftBehind])
    /// Addresses of nodes that the sender is connected to. The receiver may connect there, but trusts an address only
    /// once the node there has said hello.
    case addresses([Place])
    /// Nodes that, as the sender sees it, came back with empty data directories while clusters still have members
    /// there.
    case emptyNodes([NodeName])
    /// Asks a server of the receiver for a chunk of a snapshot.
    case snapshotRequest(SnapshotRequest)
    /// The answer to `snapshotRequest`.
    case snapshotPart(SnapshotPart)
    /// Asks a server of the receiver for committed entries.
    case entriesRequest(EntriesRequest)
    /// The answer to `entriesRequest`.
    case entriesReply(EntriesReply)
    /// A checksum of what a server of the sender has computed, for the other members to compare.
    case memberDigest(MemberDigest)
    /// A damaged server asks its leader to replace it.
    case replacement(Replacement)
    /// A leader asks a member how far it is.
    case progressQuery(ConsensusAddress)
    /// The answer to `progressQuery`.
    case progressReport(ProgressReport)
    /// Rows of the sender's roster.
    case roster(RosterUpdate)
    /// Asks which of some names the receiver holds.
    case whoHas([NameQuestion])
    /// The answer to `whoHas`, with the same correlation: one server for each name that the sender holds for another cluster.
    case nameHolders([ServerSummary])

    public var frameType: FrameType {
        switch self {
        case .ping: .ping
        case .pong: .pong
        case .leaderships: .leaderships
        case .serverStopped: .serverStopped
        case .goodbye: .goodbye
        case .startServer: .startServer
        case .startServerReply: .startServerReply
        case .deleteServer: .deleteServer
        case .unknownServer: .unknownServer
        case .clustersDeleted: .clustersDeleted
        case .deletionsHeard: .deletionsHeard
        case .machines: .machines
        case .forwardedCommand: .forwardedCommand
        case .serversLost: .serversLost
        case .leftBehind: .leftBehind
        case .addresses: .addresses
        case .emptyNodes: .emptyNodes
        case .snapshotRequest: .snapshotRequest
        case .snapshotPart: .snapshotPart
        case .entriesRequest: .entriesRequest
        case .entriesReply: .entriesReply
        case .memberDigest: .memberDigest
        case .replacement: .replacement
        case .progressQuery: .progressQuery
        case .progressReport: .progressReport
        case .roster: .roster
        case .whoHas: .whoHas
        case .nameHolders: .nameHolders
        }
    }

    public func encodeBody(into buffer: inout ByteBuffer) {
        switch self {
        case .ping(let ping), .pong(let ping):
            buffer.writeLittle(ping.sequence)
            buffer.writeLittle(ping.digest)
            buffer.writeLittle(ping.count)
            buffer.writeLittle(ping.lastBatch)
            guard let isFull = ping.isFull else { break }
            buffer.writeBool(isFull)
            guard let wallClock = ping.wallClock else { break }
            buffer.writeLittle(wallClock)
            let hasRoom = ping.room != Room()
            if hasRoom || ping.program != nil { buffer.writeLittle(ping.program ?? 0) }
            if hasRoom { ping.room.encode(into: &buffer) }
        case .leaderships(let page): page.encode(into: &buffer)
        case .serverStopped(let servers), .serversLost(let servers):
            buffer.writeList(servers) { $0.writeIdentifier($1) }
        case .goodbye: break
        case .startServer(let request): request.encode(into: &buffer)
        case .startServerReply(let reply):
            buffer.writeIdentifier(reply.cluster)
            buffer.writeBool(reply.refusal != nil)
            reply.refusal?.encode(into: &buffer)
        case .deleteServer(let cluster): buffer.writeIdentifier(cluster)
        case .unknownServer(let server, let cluster):
            buffer.writeIdentifier(server)
            buffer.writeIdentifier(cluster)
        case .machines(let machines, let approved):
            buffer.writeList(machines) { $1.encode(into: &$0) }
            guard !approved.isEmpty else { break }
            buffer.writeBool(true)
            buffer.writeList(approved) { $1.encode(into: &$0) }
        case .forwardedCommand(let server, let cluster, let command):
            buffer.writeIdentifier(server)
            buffer.writeIdentifier(cluster)
            buffer.writeBlock(command)
        case .clustersDeleted(let clusters):
            buffer.writeList(clusters) { $1.encode(into: &$0) }
            buffer.writeHistories(clusters.map(\.history))
        case .deletionsHeard(let clusters): buffer.writeList(clusters) { $0.writeIdentifier($1) }
        case .leftBehind(let servers): buffer.writeList(servers) { $1.encode(into: &$0) }
        case .addresses(let places): buffer.writeList(places) { $1.encode(into: &$0) }
        case .emptyNodes(let names): buffer.writeList(names) { $0.writeText($1.description) }
        case .snapshotRequest(let request): request.encode(into: &buffer)
        case .snapshotPart(let part): part.encode(into: &buffer)
        case .entriesRequest(let request): request.encode(into: &buffer)
        case .entriesReply(let reply): reply.encode(into: &buffer)
        case .memberDigest(let digest): digest.encode(into: &buffer)
        case .replacement(let replacement): replacement.encode(into: &buffer)
        case .progressQuery(let address): address.encode(into: &buffer)
        case .progressReport(let report): report.encode(into: &buffer)
        case .roster(let update): update.encode(into: &buffer)
        case .whoHas(let questions): Self.encode(questions, into: &buffer)
        case .nameHolders(let servers): buffer.writeList(servers) { $1.encode(into: &$0) }
        }
    }

    /// Reads the body of a frame; `nil` if its type is not one of these.
    public static func decode(_ type: FrameType, body: ByteBuffer) throws(WireError) -> PeerMessage? {
        var reader = WireReader(body)
        switch type {
        case .ping: return .ping(try Ping(from: &reader))
        case .pong: return .pong(try Ping(from: &reader))
        case .leaderships: return .leaderships(try Leaderships(from: &reader))
        case .serverStopped: return .serverStopped(try servers(from: &reader))
        case .serversLost: return .serversLost(try servers(from: &reader))
        case .goodbye: return .goodbye
        case .startServer: return .startServer(try StartServer(from: &reader))
        case .startServerReply:
            return .startServerReply(
                StartServerReply(
                    cluster: try reader.identifier(),
                    refusal: try reader.bool() ? try FlotillaError(from: &reader) : nil))
        case .deleteServer: return .deleteServer(try reader.identifier())
        case .unknownServer: return .unknownServer(try reader.identifier(), try reader.identifier())
        case .machines: return try machines(from: &reader)
        case .forwardedCommand:
            return .forwardedCommand(
                try reader.identifier(), try reader.identifier(), try reader.block(limit: Limits.commandBytesMax))
        case .clustersDeleted: return .clustersDeleted(try deletedClusters(from: &reader))
        case .deletionsHeard:
            return .deletionsHeard(
                try reader.list(limit: Limits.clustersPerPage) { (reader) throws(WireError) -> ClusterID in
                    try reader.identifier()
                })
        case .leftBehind: return .leftBehind(try leftBehind(from: &reader))
        case .addresses: return .addresses(try places(from: &reader))
        case .emptyNodes:
            return .emptyNodes(
                try reader.list(limit: Limits.nodesPerPage) { (reader) throws(WireError) -> NodeName in
                    try reader.nodeName()
                })
        case .snapshotRequest: return .snapshotRequest(try SnapshotRequest(from: &reader))
        case .snapshotPart: return .snapshotPart(try SnapshotPart(from: &reader))
        case .entriesRequest: return .entriesRequest(try EntriesRequest(from: &reader))
        case .entriesReply: return .entriesReply(try EntriesReply(from: &reader))
        case .memberDigest: return .memberDigest(try MemberDigest(from: &reader))
        case .replacement: return .replacement(try Replacement(from: &reader))
        case .progressQuery: return .progressQuery(try ConsensusAddress(from: &reader))
        case .progressReport: return .progressReport(try ProgressReport(from: &reader))
        case .roster: return .roster(try RosterUpdate(from: &reader))
        case .whoHas: return .whoHas(try nameQuestions(from: &reader))
        case .nameHolders: return .nameHolders(try reader.serverSummaries())
        default: return nil
        }
    }

    private static func servers(from reader: inout WireReader) throws(WireError) -> [ServerUID] {
        try reader.list(limit: Limits.clustersPerPage) { (reader) throws(WireError) -> ServerUID in
            try reader.identifier()
        }
    }
}

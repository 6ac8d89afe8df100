import NIOCore

/// A message between two nodes, about the nodes themselves or the members that they host.
package enum PeerMessage: Equatable, Sendable {
    /// Checks that the receiver is up, and carries a digest of the leaders that the sender knows.
    case ping(Ping)
    /// The response to a ping, with the responding node's digest.
    case pong(Ping)
    /// The leaders of the clusters that both nodes share, as the sender knows them.
    case leaderships(Leaderships)
    /// These members on the sender have stopped, although the node is still running.
    case serverStopped([ServerUID])
    /// The sender is stopping.
    case goodbye
    /// Asks the receiver to host a member of a cluster.
    case startServer(StartServer)
    /// The response to `startServer`, with the same correlation ID.
    case startServerReply(StartServerReply)
    /// Asks the receiver to delete its member of a cluster whose creation was abandoned. The receiver ignores the
    /// message if the member's log contains a command.
    case deleteServer(ClusterID)
    /// The response to a consensus message for a member that the responding node does not host.
    case unknownServer(ServerUID, ClusterID)
    /// These clusters were deleted.
    case clustersDeleted([DeletedCluster])
    /// Acknowledges `clustersDeleted`. The sender has either deleted all data of these clusters or rejected their
    /// deletion.
    case deletionsHeard([ClusterID])
    /// The state machines that are registered on the sender, and the approved versions that the sender knows.
    case machines([Machine], approved: [Approval] = [])
    /// Forwards to the leader a command that the `Aux` value (the unreplicated local state) of a member on the sender
    /// wants to append to the Raft log. The member ID identifies the receiver's member, which the sender believes to be
    /// the leader. There is no response.
    case forwardedCommand(ServerUID, ClusterID, ByteBuffer)
    /// These members on the sender have corrupted files. They never vote or acknowledge entries again.
    case serversLost([ServerUID])
    /// These members were excluded when `server shrink` made another member the only member of their cluster. They must
    /// never vote or become leader again.
    case excluded([Exclusion])
    /// The addresses of the nodes to which the sender is connected. The receiver may connect to an address, but trusts
    /// the address only after a handshake confirms the node's ID.
    case addresses([Place])
    /// Nodes that the sender has seen return with an empty data directory, although clusters still expect members on
    /// those nodes.
    case emptyNodes([NodeName])
    /// Asks a member on the receiver for a chunk of a snapshot.
    case snapshotRequest(SnapshotRequest)
    /// The response to `snapshotRequest`.
    case snapshotPart(SnapshotPart)
    /// Asks a member on the receiver for committed entries.
    case entriesRequest(EntriesRequest)
    /// The response to `entriesRequest`.
    case entriesReply(EntriesReply)
    /// A checksum of what a member on the sender has computed, for the other members to compare.
    case memberDigest(MemberDigest)
    /// Asks a leader to replace a member whose state is permanently unusable.
    case replacement(Replacement)
    /// A leader asks a member how much of the log the member has applied.
    case progressQuery(ConsensusAddress)
    /// The response to `progressQuery`.
    case progressReport(ProgressReport)
    /// Rows of the sender's `Roster`, the fleet's table of nodes.
    case roster(RosterUpdate)
    /// Asks for which of the given cluster names the receiver hosts a member.
    case whoHas([NameQuestion])
    /// The response to `whoHas`, with the same correlation ID. Lists one member for each requested name under which the
    /// sender hosts a different cluster.
    case nameHolders([ServerSummary])

    package var frameType: FrameType {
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
        case .excluded: .excluded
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

    package func encodeBody(into buffer: inout ByteBuffer) {
        switch self {
        case .ping(let ping), .pong(let ping):
            buffer.writeLittle(ping.sequence)
            buffer.writeLittle(ping.digest)
            buffer.writeLittle(ping.count)
            buffer.writeLittle(ping.lastBatch)
            buffer.writeBool(ping.isFull)
            buffer.writeLittle(ping.wallClock)
            let hasCapacity = ping.freeCapacity != FreeCapacity()
            if hasCapacity || ping.program != nil { buffer.writeLittle(ping.program ?? 0) }
            if hasCapacity { ping.freeCapacity.encode(into: &buffer) }
            ping.freeCapacity.encodeAdditions(into: &buffer)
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
        case .excluded(let servers): buffer.writeList(servers) { $1.encode(into: &$0) }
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

    /// Decodes the body of a frame, or returns `nil` if the frame type does not belong to this enumeration.
    package static func decode(_ type: FrameType, body: ByteBuffer) throws(WireError) -> PeerMessage? {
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
        case .excluded: return .excluded(try excluded(from: &reader))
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

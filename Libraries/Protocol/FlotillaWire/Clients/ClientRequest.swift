import NIOCore

/// A client request other than a command or a query.
///
/// The node responds with one frame that has the same correlation ID: either the response documented for the case, or
/// `error`. A request for the leader contains the leader's member ID. Any other member responds with `notLeader`.
package enum ClientRequest: Equatable, Sendable {
    /// Looks up a cluster's members and leader. The response is `located`. If `waits` is true, the node responds once
    /// it knows a leader, or with `noLeader` at the timeout.
    case locate(cluster: ClusterName, waits: Bool, timeoutMilliseconds: UInt32)
    /// Starts a cluster with a member on each named node. The response is `clusterStarted`.
    case startCluster(StartCluster)
    /// Lists one page of the clusters that have a member on this node, sorted by name and starting after the given
    /// name. The response is `clusters`.
    case listClusters(after: ClusterName?)
    /// Lists one page of the nodes that this node knows, including itself, sorted by name and starting after the given
    /// name. The response is `nodes`.
    case listNodes(after: NodeName?)
    /// Asks the leader for the members. The response is `memberList`.
    case members(ServerUID)
    /// Requests the state and metrics of the node and of up to `limit` members, starting after the given member. A
    /// limit of 0 requests all members. The response is `nodeOverview`.
    case overview(after: ServerID?, limit: UInt32)
    /// Asks the leader to transfer leadership to the member on another node. The response is `done` once that member is
    /// the leader.
    case transferLeadership(ServerUID, to: NodeName, timeoutMilliseconds: UInt32)
    /// Asks a member to start an election if the member is eligible. The node responds with `done` immediately.
    case triggerElection(ServerUID)
    /// Asks a member to take a snapshot. The response is `done` once the snapshot is durable, or immediately if nothing
    /// was applied since the last snapshot.
    case takeSnapshot(ServerUID, timeoutMilliseconds: UInt32)
    /// Asks the leader to change the membership. The response is `memberChanged`, which is sent once the change is
    /// committed if `waits` is true, and otherwise once the change is appended.
    case changeMembers(ServerUID, MemberChange, waits: Bool, timeoutMilliseconds: UInt32)
    /// Asks the leader to open a client session. The response is `sessionOpened`. Every request opens a new session,
    /// which expires unless the client renews it.
    ///
    /// `home` is the client's own node, or `nil` if the client has none.
    case openSession(ServerUID, home: NodeName?, timeoutMilliseconds: UInt32)
    /// Opens a session like `openSession`, and requests a lease within `Limits.chosenLeases`. The response contains the
    /// granted lease. A cluster below `FormatLevel.sessionLeases` grants the lease that is configured on its leader.
    case openSessionWithLease(ServerUID, home: NodeName?, timeoutMilliseconds: UInt32, leaseMilliseconds: UInt32)
    /// Asks the leader to renew the leases of these sessions. The response is `done`.
    case keepSessions(ServerUID, [UInt64])
    /// Asks the leader to close these sessions. The response is `done` once the entry that closes them is appended.
    case endSessions(ServerUID, [UInt64])
    /// Sends a command to a member's `Aux` value, the unreplicated state that the member keeps beside its state
    /// machine. The response is `auxReply`, or `done` for `AuxCall.tell`.
    case auxCommand(ServerUID, ByteBuffer, AuxCall)
    /// Asks the leader to delete the cluster and its data. The response is `done` once the deletion is committed and
    /// applied. After a `timeout` error, the cluster may still be deleted. If a deletion is already in progress, the
    /// request waits for that deletion.
    case deleteCluster(ServerUID, timeoutMilliseconds: UInt32)
    /// Asks the node to start, stop, delete or otherwise control its member of a cluster. The response is `done` once
    /// the action is complete.
    case controlServer(ClusterName, ServerControl, timeoutMilliseconds: UInt32)
    /// Asks the node to connect to another node, so that both can host members of the same clusters. The response is
    /// `done` once the nodes are connected.
    case meetNode(NodeName, NodeAddress, timeoutMilliseconds: UInt32)
    /// Marks the given IDs of a permanently removed node as forgotten, for `flotilla node forget`. The response is
    /// `done` once the marks are durable. The request fails with `refused` if a node with one of the IDs is up, or
    /// hosts a member of a cluster that the receiver knows. `isDryRun` requests a dry run, which has the same response
    /// but changes nothing.
    ///
    /// If the list is empty, the response is `identities`, with the IDs that the receiver knows under the name and that
    /// are down. The request fails with `invalidArgument` if there is no such ID.
    case forgetNode(NodeName, [NodeID], isDryRun: Bool, timeoutMilliseconds: UInt32)
    /// Asks which versions of the state machines the node can run, and which are approved. The response is `versions`.
    case listVersions
    /// Asks the node to approve state machine versions, and to forward the approvals to the other nodes. The response
    /// is `done` once the approvals are durable.
    case approveVersions([Approval])
    /// Declares that the named node has permanently lost its data and now runs on an empty data directory. The node's
    /// old ID is marked as replaced, and its members are replaced without delay. The response is `done` once the mark
    /// is durable, or `invalidArgument` if the receiver knows no old ID.
    case rebuildNode(NodeName)
    /// Waits until a member has applied an entry. The response is `done`. The request fails with `timeout` if the entry
    /// is not applied in time, and with `overwritten` if the entry at that index has a different term.
    case awaitApplied(ServerUID, AppliedEntry, timeoutMilliseconds: UInt32)
    /// Reads an entry of a member's log, committed or not. The response is `entryRead`.
    case readEntry(ServerUID, LogIndex, timeoutMilliseconds: UInt32)
    /// Starts one member of a cluster whose other members are started separately. The response is `done` once the
    /// member's creation is durable. The member campaigns only after `triggerElection`, or after learning of a leader.
    case startServer(StartServer)
    /// A request of an archiver.
    case archive(ArchiveRequest)
    /// A request about names and nodes of the whole fleet.
    case fleet(FleetRequest)

    package var frameType: FrameType {
        switch self {
        case .locate: .locate
        case .startCluster: .startCluster
        case .listClusters: .listClusters
        case .listNodes: .listNodes
        case .members: .members
        case .overview: .overview
        case .transferLeadership: .transferLeadership
        case .triggerElection: .triggerElection
        case .takeSnapshot: .takeSnapshot
        case .changeMembers: .changeMembers
        case .openSession, .openSessionWithLease: .openSession
        case .keepSessions: .keepSessions
        case .endSessions: .endSessions
        case .auxCommand: .auxCommand
        case .deleteCluster: .deleteCluster
        case .controlServer: .controlServer
        case .meetNode: .meetNode
        case .forgetNode: .forgetNode
        case .listVersions: .listVersions
        case .approveVersions: .approveVersions
        case .rebuildNode: .rebuildNode
        case .awaitApplied: .awaitApplied
        case .readEntry: .readEntry
        case .startServer: .startSingleServer
        case .archive(let request): request.frameType
        case .fleet(let request): request.frameType
        }
    }

    package func encodeBody(into buffer: inout ByteBuffer) {
        switch self {
        case .locate(let cluster, let waits, let timeout):
            buffer.writeText(cluster.description)
            buffer.writeBool(waits)
            buffer.writeLittle(timeout)
        case .startCluster(let request): request.encode(into: &buffer)
        case .listClusters(let name): buffer.writeText(name?.description ?? "")
        case .listNodes(let name): buffer.writeText(name?.description ?? "")
        case .members(let server), .triggerElection(let server): buffer.writeIdentifier(server)
        case .openSession(let server, let home, let timeout):
            buffer.writeIdentifier(server)
            buffer.writeText(home?.description ?? "")
            buffer.writeLittle(timeout)
        case .openSessionWithLease(let server, let home, let timeout, let lease):
            Self.openSession(server, home: home, timeoutMilliseconds: timeout).encodeBody(into: &buffer)
            buffer.writeLittle(lease)
        case .auxCommand(let server, let command, let call):
            buffer.writeIdentifier(server)
            buffer.writeInteger(call.rawValue)
            buffer.writeBlock(command)
        case .takeSnapshot(let server, let timeout), .deleteCluster(let server, let timeout):
            buffer.writeIdentifier(server)
            buffer.writeLittle(timeout)
        case .changeMembers(let server, let change, let waits, let timeout):
            buffer.writeIdentifier(server)
            change.encode(into: &buffer)
            buffer.writeBool(waits)
            buffer.writeLittle(timeout)
        case .keepSessions(let server, let sessions), .endSessions(let server, let sessions):
            buffer.writeIdentifier(server)
            buffer.writeList(sessions) { $0.writeLittle($1) }
        case .overview(let server, let limit):
            buffer.writeText(server?.description ?? "", limit: 2 * Limits.nameBytes + 1)
            buffer.writeLittle(limit)
        case .archive(let request): request.encodeBody(into: &buffer)
        case .fleet(let request): request.encodeBody(into: &buffer)
        case .controlServer(let cluster, let control, let timeout):
            buffer.writeText(cluster.description)
            buffer.writeInteger(control.rawValue)
            buffer.writeLittle(timeout)
        case .awaitApplied(let server, let entry, let timeout):
            buffer.writeIdentifier(server)
            buffer.writeLittle(entry.index.rawValue)
            buffer.writeLittle(entry.term.rawValue)
            buffer.writeLittle(timeout)
        case .readEntry(let server, let index, let timeout):
            buffer.writeIdentifier(server)
            buffer.writeLittle(index.rawValue)
            buffer.writeLittle(timeout)
        case .startServer(let request): request.encode(into: &buffer)
        case .listVersions: break
        case .approveVersions(let approvals): buffer.writeList(approvals) { $1.encode(into: &$0) }
        case .meetNode(let name, let address, let timeout):
            buffer.writeText(name.description)
            buffer.writeAddress(address)
            buffer.writeLittle(timeout)
        case .forgetNode(let name, let nodes, let isDryRun, let timeout):
            buffer.writeText(name.description)
            buffer.writeList(nodes) { $0.writeIdentifier($1) }
            buffer.writeBool(isDryRun)
            buffer.writeLittle(timeout)
        case .rebuildNode(let name): buffer.writeText(name.description)
        case .transferLeadership(let server, let node, let timeout):
            buffer.writeIdentifier(server)
            buffer.writeText(node.description)
            buffer.writeLittle(timeout)
        }
    }

    /// Decodes the body of a frame, or returns `nil` if the frame type does not belong to this enumeration.
    package static func decode(_ type: FrameType, body: ByteBuffer) throws(WireError) -> ClientRequest? {
        var reader = WireReader(body)
        switch type {
        case .locate:
            return .locate(
                cluster: try reader.clusterName(), waits: try reader.bool(),
                timeoutMilliseconds: try reader.integer())
        case .startCluster: return .startCluster(try StartCluster(from: &reader))
        case .listClusters:
            let text = try reader.string()
            if text.isEmpty { return .listClusters(after: nil) }
            do { return .listClusters(after: try ClusterName(text)) } catch {
                throw WireError(.malformed, error.description)
            }
        case .listNodes: return .listNodes(after: try reader.optionalNodeName())
        case .members: return .members(try reader.identifier())
        case .overview: return try overview(&reader)
        case .transferLeadership:
            return .transferLeadership(
                try reader.identifier(), to: try reader.nodeName(), timeoutMilliseconds: try reader.integer())
        case .triggerElection: return .triggerElection(try reader.identifier())
        case .takeSnapshot:
            return .takeSnapshot(try reader.identifier(), timeoutMilliseconds: try reader.integer())
        case .changeMembers:
            return .changeMembers(
                try reader.identifier(), try MemberChange(from: &reader), waits: try reader.bool(),
                timeoutMilliseconds: try reader.integer())
        case .openSession:
            let server: ServerUID = try reader.identifier()
            let home = try reader.optionalNodeName()
            let timeout: UInt32 = try reader.integer()
            let lease: UInt32 = reader.remaining > 0 ? try reader.integer() : 0
            guard lease > 0 else { return .openSession(server, home: home, timeoutMilliseconds: timeout) }
            return .openSessionWithLease(server, home: home, timeoutMilliseconds: timeout, leaseMilliseconds: lease)
        case .auxCommand:
            let server: ServerUID = try reader.identifier()
            let number: UInt8 = try reader.integer()
            guard let call = AuxCall(rawValue: number) else {
                throw WireError(.malformed, "unknown way \(number) to speak to a member's own part")
            }
            return .auxCommand(server, try reader.block(limit: Limits.commandBytesMax), call)
        case .keepSessions:
            return .keepSessions(try reader.identifier(), try reader.sessions())
        case .endSessions: return .endSessions(try reader.identifier(), try reader.sessions())
        case .deleteCluster:
            return .deleteCluster(try reader.identifier(), timeoutMilliseconds: try reader.integer())
        case .controlServer:
            return .controlServer(
                try reader.clusterName(), try ServerControl(from: &reader), timeoutMilliseconds: try reader.integer())
        case .awaitApplied:
            return .awaitApplied(
                try reader.identifier(), AppliedEntry(index: try reader.index(), term: try reader.term()),
                timeoutMilliseconds: try reader.integer())
        case .readEntry:
            return .readEntry(
                try reader.identifier(), try reader.index(), timeoutMilliseconds: try reader.integer())
        case .startSingleServer: return .startServer(try StartServer(from: &reader))
        case .meetNode:
            return .meetNode(
                try reader.nodeName(), try reader.address(), timeoutMilliseconds: try reader.integer())
        case .forgetNode:
            return .forgetNode(
                try reader.nodeName(), try reader.nodeIdentities(), isDryRun: try reader.bool(),
                timeoutMilliseconds: try reader.integer())
        case .listVersions: return .listVersions
        case .approveVersions: return .approveVersions(try reader.approvals(limit: Limits.machinesPerNode))
        case .rebuildNode: return .rebuildNode(try reader.nodeName())
        default:
            if let request = try FleetRequest.decode(type, body: body) { return .fleet(request) }
            return try ArchiveRequest.decode(type, body: body).map { .archive($0) }
        }
    }

    private static func overview(_ reader: inout WireReader) throws(WireError) -> ClientRequest {
        let (text, limit) = (try reader.string(limit: 2 * Limits.nameBytes + 1), try reader.integer(as: UInt32.self))
        if text.isEmpty { return .overview(after: nil, limit: limit) }
        do { return .overview(after: try ServerID(text), limit: limit) } catch {
            throw WireError(.malformed, error.description)
        }
    }
}

extension WireReader {
    mutating func nodeIdentities() throws(WireError) -> [NodeID] {
        try list(limit: Limits.nodesPerPage) { (reader) throws(WireError) -> NodeID in try reader.identifier() }
    }

    fileprivate mutating func sessions() throws(WireError) -> [UInt64] {
        try list(limit: Limits.sessionsPerRequest) { (reader) throws(WireError) -> UInt64 in try reader.integer() }
    }
}

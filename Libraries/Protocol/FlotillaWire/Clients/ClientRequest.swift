import NIOCore

/// A request of a client other than commands and queries. The node answers each with one frame of the same correlation:
/// the answer that is named here, or `error`.
///
/// Requests for the leader name the leader's server. Any other server answers them with `notLeader`.
@_documentation(visibility: internal)
public enum ClientRequest: Equatable, Sendable {
    /// Where are the members of a cluster, and which one leads? Answered by `located`. With `waits`, the node answers
    /// once it knows a leader, or with `noLeader` when `timeoutMilliseconds` have passed.
    case locate(cluster: ClusterName, waits: Bool, timeoutMilliseconds: UInt32)
    /// Starts a cluster with a member on each named node. Answered by `clusterStarted`.
    case startCluster(StartCluster)
    /// Lists the clusters that have a member on this node: a page in order of their names, after a name. Answered by
    /// `clusters`.
    case listClusters(after: ClusterName?)
    /// Lists the nodes that this node knows, itself included: a page in order of their names, after a name. Answered by
    /// `nodes`.
    case listNodes(after: NodeName?)
    /// Asks the leader for the members. Answered by `memberList`.
    case members(ServerUID)
    /// Asks for the state and the metrics of the node, and of its servers after one, `limit` at most (0: all). Answered
    /// by `nodeOverview`.
    case overview(after: ServerID?, limit: UInt32)
    /// Asks the leader to hand leadership over to the member on another node. Answered by `done` once that member
    /// leads.
    case transferLeadership(ServerUID, to: NodeName, timeoutMilliseconds: UInt32)
    /// Has a server start an election, if it is allowed to. Answered by `done` at once.
    case triggerElection(ServerUID)
    /// Has a server take a snapshot of its state machine. Answered by `done` once it is durable, or at once if nothing
    /// was applied since the last snapshot.
    case takeSnapshot(ServerUID, timeoutMilliseconds: UInt32)
    /// Asks the leader to change a member. Answered by `memberChanged`: with `waits`, once the change is committed,
    /// otherwise as soon as it is in the log.
    case changeMembers(ServerUID, MemberChange, waits: Bool, timeoutMilliseconds: UInt32)
    /// Asks the leader to open a client session. Answered by `sessionOpened`. Each request opens another session; one
    /// that nobody keeps alive expires.
    ///
    /// `home` is the client's own node, if it has one.
    case openSession(ServerUID, home: NodeName?, timeoutMilliseconds: UInt32)
    /// The same with a lease that the client has chosen, one of `Limits.chosenLeases`. The answer says which lease the
    /// session has: a cluster without `FormatLevel.sessionLeases` gives that of its leader.
    case openSessionWithLease(ServerUID, home: NodeName?, timeoutMilliseconds: UInt32, leaseMilliseconds: UInt32)
    /// Tells the leader that the client of these sessions is alive. Answered by `done`.
    case keepSessions(ServerUID, [UInt64])
    /// Tells the leader that the client does not need these sessions any more. Answered by `done` as soon as their end
    /// is in the log.
    case endSessions(ServerUID, [UInt64])
    /// Sends a command to the auxiliary part of a member's state machine. Answered by `auxReply`, or by `done` for
    /// `AuxCall.tell`.
    case auxCommand(ServerUID, ByteBuffer, AuxCall)
    /// Asks the leader to delete the whole cluster with its data. Answered by `done` once that is committed and
    /// applied, or with `timeout`: the cluster may still be deleted then. If it is being deleted already, the answer
    /// waits for that.
    case deleteCluster(ServerUID, timeoutMilliseconds: UInt32)
    /// Has the node start, stop, delete or otherwise control its own server of a cluster. Answered by `done`
    /// afterwards.
    case controlServer(ClusterName, ServerControl, timeoutMilliseconds: UInt32)
    /// Has the node connect to another node, so that both can have members of the same clusters. Answered by `done`
    /// once they are connected.
    case meetNode(NodeName, NodeAddress, timeoutMilliseconds: UInt32)
    /// Has the node forget another one that will never return, under the given identities. Answered by `done` once that
    /// is durable, or with `refused` while one of them is up or has a member of a cluster that this node knows.
    /// `isTrial` gets the same answer and changes nothing.
    ///
    /// Without identities the answer is `identities`: those under which this node knows the other one as down, or
    /// `invalidArgument` if there are none.
    case forgetNode(NodeName, [NodeID], isTrial: Bool, timeoutMilliseconds: UInt32)
    /// Asks which versions of the state machines the node can run, and which are approved. Answered by `versions`.
    case listVersions
    /// Has the node approve versions of state machines, and tell the other nodes. Answered by `done` once that is
    /// durable.
    case approveVersions([Approval])
    /// Tells the node that a node has lost its disk for good and runs on an empty data directory. Its old identity is marked
    /// replaced, and its members are replaced without delay. Answered by `done` once the mark is durable, or with
    /// `invalidArgument` if this node knows no such old identity.
    case rebuildNode(NodeName)
    /// Waits until a server has applied an entry. Answered by `done`, with `timeout` if it takes too long, or with
    /// `overwritten` if the log has an entry of another term at this index.
    case awaitApplied(ServerUID, AppliedEntry, timeoutMilliseconds: UInt32)
    /// Reads an entry of a server's log, committed or not. Answered by `entryRead`.
    case readEntry(ServerUID, LogIndex, timeoutMilliseconds: UInt32)
    /// Starts one server of a cluster whose other members are started separately. Answered by `done` once its record is
    /// durable. The server campaigns only after `triggerElection`, or once it has heard of a leader.
    case startServer(StartServer)
    /// A request of an archiver.
    case archive(ArchiveRequest)
    /// A request about names and nodes of the whole fleet.
    case fleet(FleetRequest)

    public var frameType: FrameType {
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

    public func encodeBody(into buffer: inout ByteBuffer) {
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
        case .forgetNode(let name, let nodes, let isTrial, let timeout):
            buffer.writeText(name.description)
            buffer.writeList(nodes) { $0.writeIdentifier($1) }
            buffer.writeBool(isTrial)
            buffer.writeLittle(timeout)
        case .rebuildNode(let name): buffer.writeText(name.description)
        case .transferLeadership(let server, let node, let timeout):
            buffer.writeIdentifier(server)
            buffer.writeText(node.description)
            buffer.writeLittle(timeout)
        }
    }

    /// Reads the body of a frame; `nil` if its type is not that of a request.
    public static func decode(_ type: FrameType, body: ByteBuffer) throws(WireError) -> ClientRequest? {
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
                try reader.nodeName(), try reader.nodeIdentities(), isTrial: try reader.bool(),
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

import NIOCore

/// A node's summary of one of its members, which may or may not be running.
@_documentation(visibility: internal)
public struct ServerSummary: Equatable, Sendable {
    /// The operating state of a member.
    public enum State: UInt8, Sendable, CaseIterable {
        /// The member is the leader, and a majority of the voters is up.
        case leading = 0
        /// The member is running and applies entries.
        case running = 1
        /// The member is running and votes, but applies no entries, because its state machine has failed or has not
        /// been restored yet.
        case halted = 2
        /// An operator has stopped the member.
        case stopped = 3
        /// The member's files are corrupted, or a recovery from quorum loss excluded the member. The contents of its
        /// Raft log are unknown.
        case lost = 4
        /// The member was removed from its cluster.
        case removed = 5
        /// The deletion of the cluster is committed, and the member is about to be deleted.
        case ending = 6
    }

    /// The name of the member's cluster.
    public var name: ClusterName
    /// The node that hosts the member.
    public var node: NodeName
    /// The ID of the member's cluster.
    public var cluster: ClusterID
    /// The member's unique ID.
    public var uid: ServerUID
    /// The name under which the cluster's state machine is registered on the nodes.
    public var machine: String
    /// The member's operating state.
    public var state: State
    /// The cluster's membership as known to this member. The configuration's `formatLevel`, `move` and `intent` are
    /// omitted.
    public var configuration: ClusterConfiguration
    /// Whether the cluster's creation has progressed so far that it can no longer be abandoned.
    public var isEstablished = true
    /// The state machine version that the member runs.
    public var version: MachineVersion = 0
    /// The member's current term.
    public var term = Term.zero
    /// The cluster's leader, or `nil` if the member knows no leader.
    public var leader: ServerID?
    /// The index of the last entry in the member's Raft log.
    public var lastIndex = LogIndex.zero
    /// The term of the last entry in the member's Raft log.
    public var lastTerm = Term.zero
    /// The index of the last entry that the member has applied.
    public var applied = LogIndex.zero
    /// The cluster's target number of voters, and whether the cluster is managed. This field and the following fields
    /// are transmitted only as part of a `ServerPage`.
    public var intent: Intent?
    /// On the leader of an under-replicated cluster, a description of how many voters the cluster has and what the
    /// leader is waiting for. Otherwise an empty string.
    public var shortage = ""
    /// On a leader, the reason why the leader recently cancelled copying data to a new member, or why no node accepts
    /// the next healing step. Otherwise an empty string.
    package var obstacle = ""
    /// Whether the cluster was restored from an archive.
    package var isRestored = false

    /// Creates a summary of a member that has an empty log and belongs to a fully created cluster.
    public init(
        name: ClusterName, node: NodeName, cluster: ClusterID, uid: ServerUID, machine: String, state: State,
        configuration: ClusterConfiguration
    ) {
        self.name = name
        self.node = node
        self.cluster = cluster
        self.uid = uid
        self.machine = machine
        self.state = state
        self.configuration = configuration
    }

    /// The member's full name, written `name@node`.
    public var id: ServerID { ServerID(cluster: name, node: node) }

    /// Whether the member prevents other clusters from using its cluster's name.
    ///
    /// The name of a deleted cluster is available immediately, even if a node with a slow disk still hosts a member.
    public var holdsName: Bool { state != .removed && state != .ending }

    /// Whether the cluster is fully created and the member can serve clients, either now or after a restart.
    public var isAlive: Bool { isEstablished && state.rawValue <= State.stopped.rawValue }

    /// Whether this is the staged member of a restore that is about to take the name.
    package var isStaged: Bool { !isEstablished && configuration.voters.isEmpty }
}

extension ServerSummary: WireCodable {
    public func encode(into buffer: inout ByteBuffer) {
        buffer.writeText(name.description)
        buffer.writeText(node.description)
        buffer.writeIdentifier(cluster)
        buffer.writeIdentifier(uid)
        buffer.writeTruncatedText(machine)
        buffer.writeLittle(state.rawValue)
        configuration.encode(into: &buffer)
        buffer.writeBool(isEstablished)
        buffer.writeLittle(version.rawValue)
        buffer.writeLittle(term.rawValue)
        buffer.writeBool(leader != nil)
        if let leader { buffer.writeServerID(leader) }
        buffer.writeLittle(lastIndex.rawValue)
        buffer.writeLittle(lastTerm.rawValue)
        buffer.writeLittle(applied.rawValue)
    }

    public init(from reader: inout WireReader) throws(WireError) {
        self.init(
            name: try reader.clusterName(), node: try reader.nodeName(), cluster: try reader.identifier(),
            uid: try reader.identifier(), machine: try reader.string(), state: try reader.choice("state of a server"),
            configuration: try ClusterConfiguration(from: &reader))
        isEstablished = try reader.bool()
        version = MachineVersion(try reader.integer())
        term = try reader.term()
        leader = try reader.bool() ? try reader.serverID() : nil
        (lastIndex, lastTerm, applied) = (try reader.index(), try reader.term(), try reader.index())
    }
}

extension WireReader {
    mutating func serverSummaries() throws(WireError) -> [ServerSummary] {
        try list(limit: Limits.frameBytes) { (reader) throws(WireError) -> ServerSummary in
            try ServerSummary(from: &reader)
        }
    }
}

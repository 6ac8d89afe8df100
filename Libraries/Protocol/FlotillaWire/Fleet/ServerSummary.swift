import NIOCore

/// What a node says about one of its servers, whether that runs or not.
@_documentation(visibility: internal)
public struct ServerSummary: Equatable, Sendable {
    public enum State: UInt8, Sendable, CaseIterable {
        /// It leads, and a majority of the voters is up.
        case leading = 0
        /// It runs and applies entries.
        case running = 1
        /// It runs and votes, but applies nothing: its machine has failed, or is not restored yet.
        case halted = 2
        /// An operator has stopped it.
        case stopped = 3
        /// Its files are damaged, or its cluster has left it behind. Its log is not known.
        case lost = 4
        /// It was removed from its cluster.
        case removed = 5
        /// The deletion of its cluster is committed, so it is gone in a moment.
        case ending = 6
    }

    /// The name of its cluster.
    public var name: ClusterName
    public var node: NodeName
    public var cluster: ClusterID
    public var uid: ServerUID
    /// The name of its state machine, as registered at the nodes.
    public var machine: String
    public var state: State
    /// The members as the server knows them, without level and move.
    public var configuration: ClusterConfiguration
    /// Whether its cluster is past its start, which can't be given up any more.
    public var isEstablished = true
    /// The version of the state machine that it runs.
    public var version: MachineVersion = 0
    public var term = Term.zero
    /// The leader, if the server knows one.
    public var leader: ServerID?
    /// The index and the term of its last entry.
    public var lastIndex = LogIndex.zero
    public var lastTerm = Term.zero
    /// The last entry that it has applied.
    public var applied = LogIndex.zero
    /// The intent of its cluster. Only a `ServerPage` carries this and the following.
    public var intent: Intent?
    /// On a leader whose cluster lacks voters: how many it has, and what it waits for. Otherwise empty.
    public var shortage = ""
    /// On a leader: why it has lately cancelled a copy, or why no node accepts its next step. Otherwise empty.
    package var obstacle = ""
    /// Whether its cluster was made from an archive.
    package var isRestored = false

    /// A server of an established cluster, with an empty log.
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

    public var id: ServerID { ServerID(cluster: name, node: node) }

    /// Whether it keeps other clusters from getting its name. The name of a deleted cluster is free at once, even while a
    /// node with a slow disk still has a server of it.
    public var holdsName: Bool { state != .removed && state != .ending }

    /// Whether its cluster can have clients, now or once the server is started again.
    public var isAlive: Bool { isEstablished && state.rawValue <= State.stopped.rawValue }
}

extension ServerSummary: WireCodable {
    public func encode(into buffer: inout ByteBuffer) {
        buffer.writeText(name.description)
        buffer.writeText(node.description)
        buffer.writeIdentifier(cluster)
        buffer.writeIdentifier(uid)
        buffer.writeText(machine)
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

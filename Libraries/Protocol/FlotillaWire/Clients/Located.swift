import NIOCore

/// What a node knows about where a cluster is.
@_documentation(visibility: internal)
public struct Located: Equatable, Sendable, WireCodable {
    /// Another cluster with the same name.
    public struct Namesake: Equatable, Sendable {
        public var cluster: ClusterID
        /// A node with a server of it.
        public var node: NodeName
        /// Whether it has one member only.
        public var isSingle: Bool

        public init(cluster: ClusterID, node: NodeName, isSingle: Bool) {
            self.cluster = cluster
            self.node = node
            self.isSingle = isSingle
        }
    }

    public var cluster: ClusterID
    /// The name of its state machine, as registered at the nodes.
    public var machine: String
    /// The server of the node that answers.
    public var local: ServerUID
    /// The leader, if the node knows one.
    public var leader: ServerUID?
    /// The term of that leader, or the latest that the node knows.
    public var term: Term
    /// The members as the node knows them, with the addresses at which their nodes are reached now.
    public var configuration: ClusterConfiguration
    /// The other clusters of this name on connected nodes; `Limits.members` at most.
    public var namesakes: [Namesake] = []

    public init(
        cluster: ClusterID, machine: String, local: ServerUID, leader: ServerUID?, term: Term,
        configuration: ClusterConfiguration
    ) {
        self.cluster = cluster
        self.machine = machine
        self.local = local
        self.leader = leader
        self.term = term
        self.configuration = configuration
    }

    public func encode(into buffer: inout ByteBuffer) {
        buffer.writeIdentifier(cluster)
        buffer.writeText(machine)
        buffer.writeIdentifier(local)
        buffer.writeIdentifier(optional: leader)
        buffer.writeLittle(term.rawValue)
        configuration.encode(into: &buffer)
        guard !namesakes.isEmpty else { return }
        buffer.writeBool(true)
        buffer.writeList(namesakes) { buffer, namesake in
            buffer.writeIdentifier(namesake.cluster)
            buffer.writeText(namesake.node.description)
            buffer.writeBool(namesake.isSingle)
        }
    }

    public init(from reader: inout WireReader) throws(WireError) {
        self.init(
            cluster: try reader.identifier(), machine: try reader.string(), local: try reader.identifier(),
            leader: try reader.optionalIdentifier(), term: try reader.term(),
            configuration: try ClusterConfiguration(from: &reader))
        guard reader.hasAddedFields() else { return }
        namesakes = try reader.list(limit: Limits.members) { (reader) throws(WireError) -> Namesake in
            Namesake(cluster: try reader.identifier(), node: try reader.nodeName(), isSingle: try reader.bool())
        }
    }
}

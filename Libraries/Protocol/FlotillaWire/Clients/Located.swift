import NIOCore

/// The members and the leader of a cluster, as known to one node.
@_documentation(visibility: internal)
public struct Located: Equatable, Sendable, WireCodable {
    /// Another cluster with the same name.
    public struct Namesake: Equatable, Sendable {
        /// The other cluster's ID.
        public var cluster: ClusterID
        /// A node that hosts a member of the other cluster.
        public var node: NodeName
        /// Whether the other cluster has only one member.
        public var isSingle: Bool

        /// Creates a description of another cluster with the same name.
        public init(cluster: ClusterID, node: NodeName, isSingle: Bool) {
            self.cluster = cluster
            self.node = node
            self.isSingle = isSingle
        }
    }

    /// The cluster's unique ID.
    public var cluster: ClusterID
    /// The name under which the cluster's state machine is registered on the nodes.
    public var machine: String
    /// The ID of the member on the responding node.
    public var local: ServerUID
    /// The cluster's leader, or `nil` if the node knows no leader.
    public var leader: ServerUID?
    /// The leader's term or, if no leader is known, the latest term that the node knows.
    public var term: Term
    /// The members as known to the node, with the current addresses of their nodes.
    public var configuration: ClusterConfiguration
    /// Up to `Limits.members` other clusters that have the same name and are hosted on connected nodes.
    public var namesakes: [Namesake] = []

    /// Creates a cluster's location, with an empty list of other clusters that have the same name.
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
        buffer.writeTruncatedText(machine)
        buffer.writeIdentifier(local)
        buffer.writeIdentifier(optional: leader)
        buffer.writeLittle(term.rawValue)
        configuration.encode(into: &buffer)
        guard !namesakes.isEmpty else { return }
        buffer.writeBool(true)
        buffer.writeList(namesakes) { buffer, duplicate in
            buffer.writeIdentifier(duplicate.cluster)
            buffer.writeText(duplicate.node.description)
            buffer.writeBool(duplicate.isSingle)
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

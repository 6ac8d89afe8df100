import NIOCore

extension ClientRequest {
    /// A request to start a cluster.
    package struct StartCluster: Equatable, Sendable {
        /// How strictly the name is checked for uniqueness before the cluster elects its first leader.
        package enum Mode: UInt8, Sendable, CaseIterable {
            /// The fleet chose the nodes. No reachable node may host another cluster with the name, and the name must
            /// be registered in the catalogue successfully.
            case chosen = 0
            /// The caller chose the nodes. No reachable node may host another cluster with the name. If the catalogue
            /// is reachable, the catalogue must not contain the name either.
            case named = 1
            /// The cluster belongs to one node. Other nodes may have their own clusters with the same name.
            case `private` = 2
        }

        /// The ID that the client generated for the new cluster. The ID makes the request idempotent.
        package var cluster: ClusterID
        /// The name of the new cluster.
        package var name: ClusterName
        /// The name under which the state machine is registered on the nodes.
        package var machine: String
        /// The encoded configuration of the state machine.
        package var machineConfiguration: ByteBuffer
        /// The nodes that will each host a member.
        package var nodes: [NodeName]
        /// The time allowed for a majority of the members to start and elect a leader.
        package var timeoutMilliseconds: UInt32
        /// How strictly the name is checked. No mode means `private` for a single member and
        /// `named` otherwise.
        package var mode: Mode?
        /// The number of voters to which the cluster should grow later if the fleet does not have enough nodes yet.
        /// Used only if the fleet chose the nodes (`Mode.chosen`).
        package var intent: Intent?

        package init(
            cluster: ClusterID, name: ClusterName, machine: String, machineConfiguration: ByteBuffer,
            nodes: [NodeName], timeoutMilliseconds: UInt32
        ) {
            self.cluster = cluster
            self.name = name
            self.machine = machine
            self.machineConfiguration = machineConfiguration
            self.nodes = nodes
            self.timeoutMilliseconds = timeoutMilliseconds
        }
    }
}

extension ClientRequest.StartCluster: WireCodable {
    package func encode(into buffer: inout ByteBuffer) {
        buffer.writeIdentifier(cluster)
        buffer.writeText(name.description)
        buffer.writeTruncatedText(machine)
        buffer.writeBlock(machineConfiguration)
        buffer.writeList(nodes) { $0.writeText($1.description) }
        buffer.writeLittle(timeoutMilliseconds)
        guard let mode else { return }
        buffer.writeBool(true)
        buffer.writeLittle(mode.rawValue)
        guard let intent else { return }
        buffer.writeBool(true)
        intent.encode(into: &buffer)
    }

    package init(from reader: inout WireReader) throws(WireError) {
        self.init(
            cluster: try reader.identifier(), name: try reader.clusterName(), machine: try reader.string(),
            machineConfiguration: try reader.block(limit: Limits.machineConfigurationBytes),
            nodes: try reader.list(limit: Limits.members) { (reader) throws(WireError) -> NodeName in
                try reader.nodeName()
            },
            timeoutMilliseconds: try reader.integer())
        guard reader.hasAddedFields() else { return }
        mode = try reader.choice("mode of a start") as Mode
        if reader.hasAddedFields() { intent = try Intent(from: &reader) }
    }
}

/// The result of a request to start a cluster.
@_documentation(visibility: internal)
public struct ClusterStarted: Equatable, Sendable, WireCodable {
    /// The cluster's unique ID.
    public var cluster: ClusterID
    /// The cluster's leader.
    public var leader: ServerID
    /// The members that are running.
    public var started: [ServerID]
    /// The members that could not be started. The running members start these members when their nodes come up.
    public var notStarted: [ServerID]
    /// The nodes that did not respond when asked whether they host another cluster with the same name.
    public var silent: [NodeName] = []

    /// Creates the result of starting a cluster, with an empty list of unresponsive nodes.
    public init(cluster: ClusterID, leader: ServerID, started: [ServerID], notStarted: [ServerID]) {
        self.cluster = cluster
        self.leader = leader
        self.started = started
        self.notStarted = notStarted
    }

    public func encode(into buffer: inout ByteBuffer) {
        buffer.writeIdentifier(cluster)
        buffer.writeServerID(leader)
        buffer.writeList(started) { $0.writeServerID($1) }
        buffer.writeList(notStarted) { $0.writeServerID($1) }
        guard !silent.isEmpty else { return }
        buffer.writeBool(true)
        buffer.writeList(silent) { $0.writeText($1.description) }
    }

    public init(from reader: inout WireReader) throws(WireError) {
        func server(_ reader: inout WireReader) throws(WireError) -> ServerID { try reader.serverID() }
        self.init(
            cluster: try reader.identifier(), leader: try reader.serverID(),
            started: try reader.list(limit: Limits.members, server),
            notStarted: try reader.list(limit: Limits.members, server))
        guard reader.hasAddedFields() else { return }
        silent = try reader.list(limit: Limits.frameBytes) { (reader) throws(WireError) in try reader.nodeName() }
    }
}

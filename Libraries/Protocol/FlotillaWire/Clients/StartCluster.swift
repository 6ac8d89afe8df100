import NIOCore

extension ClientRequest {
    /// A request to start a cluster.
    public struct StartCluster: Equatable, Sendable {
        /// What must be known about the name before the cluster elects its first leader.
        public enum Mode: UInt8, Sendable, CaseIterable {
            /// The fleet has chosen the nodes. No node that answers may hold the name, and the catalogue must grant it.
            case chosen = 0
            /// The caller has named the nodes. No node that answers may hold the name, nor the catalogue if it answers.
            case named = 1
            /// The cluster belongs to one node, and other nodes may have their own of the same name.
            case `private` = 2
        }

        /// The identity of the new cluster, drawn by the client. Sending the same request again changes nothing.
        public var cluster: ClusterID
        public var name: ClusterName
        /// The name of the state machine, as registered at the nodes.
        public var machine: String
        /// The encoded configuration of the state machine.
        public var machineConfiguration: ByteBuffer
        /// The nodes that get a member.
        public var nodes: [NodeName]
        /// How long it may take until a majority of the members runs and one of them leads.
        public var timeoutMilliseconds: UInt32
        /// `nil` from a client of an earlier release. That counts as `private` for one member, and else as `named`.
        public var mode: Mode?
        /// What a cluster on chosen nodes is to grow to, if the fleet has too few nodes so far.
        package var intent: Intent?

        public init(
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
    public func encode(into buffer: inout ByteBuffer) {
        buffer.writeIdentifier(cluster)
        buffer.writeText(name.description)
        buffer.writeText(machine)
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

    public init(from reader: inout WireReader) throws(WireError) {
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
    public var cluster: ClusterID
    public var leader: ServerID
    /// The members that are running.
    public var started: [ServerID]
    /// The members that could not be started. The others start them once their nodes are up.
    public var notStarted: [ServerID]
    /// The nodes that did not say whether they have another cluster of this name.
    public var silent: [NodeName] = []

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

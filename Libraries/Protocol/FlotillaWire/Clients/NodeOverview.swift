import NIOCore

/// The name and value of a metric, which is either a counter or a gauge.
///
/// The names of Flotilla's metrics are public API. Later releases may add names, but do not remove them.
public struct NamedValue: Equatable, Sendable {
    /// The metric's name in snake case, with the unit as a suffix. The name of a counter ends in `_total`.
    public var name: String
    /// The metric's value.
    public var value: UInt64

    /// Creates a metric with a name and a value.
    public init(_ name: String, _ value: UInt64) {
        self.name = name
        self.value = value
    }
}

/// The state and the metrics of a node at one moment.
public struct NodeOverview: Equatable, Sendable, WireCodable {
    /// Another node, as seen by the reporting node.
    public struct Peer: Equatable, Sendable {
        /// The peer's name.
        public var name: NodeName
        /// The peer's address. Port 0 means that a node of another fleet now uses the address.
        public var address: NodeAddress
        /// Whether the reporting node's failure detector considers the peer up.
        public var isUp: Bool
        /// The reporting node's metrics about the peer.
        public var values: [NamedValue]

        /// Creates an overview of a peer.
        public init(name: NodeName, address: NodeAddress, isUp: Bool, values: [NamedValue]) {
            self.name = name
            self.address = address
            self.isUp = isUp
            self.values = values
        }
    }

    /// The state and metrics of one member on the reporting node.
    public struct Server: Equatable, Sendable {
        /// The member's full name, written `name@node`.
        public var id: ServerID
        /// The member's unique ID.
        public var uid: ServerUID
        /// The name of the member's cluster.
        public var cluster: ClusterName
        /// The name under which the cluster's state machine is registered on the nodes.
        public var machine: String
        /// The member's Raft role, or the reason why the member is not working.
        ///
        /// | value | meaning |
        /// | --- | --- |
        /// | `follower`, `preCandidate`, `candidate`, `leader` | The member has this Raft role. |
        /// | `nonVoter` | The member is a follower without a vote. |
        /// | `promotable` | The member is a follower that becomes a voter once it has caught up. |
        /// | `removed` | The member was removed from its cluster. |
        /// | `halted` | The member's state machine has failed, and applies no commands. |
        /// | `stopped` | The member was stopped. |
        /// | `lost` | The member's files are corrupted, or a recovery from quorum loss excluded the member. |
        public var state: String
        /// The cluster's leader, or `nil` if the member knows no leader.
        public var leader: ServerID?
        /// A human-readable explanation of a problem, or an empty string.
        ///
        /// The note says why the member is halted or in the `lost` state, or reports a divergence between members. On a
        /// leader, a note that begins with `short:` says why the cluster is under-replicated, and a note that begins
        /// with `blocked:` says what prevents healing.
        public var note: String
        /// The member's metrics, such as `term` and `commit_index`.
        public var values: [NamedValue]
        /// The member for which this member voted in its current term, possibly itself.
        ///
        /// The value is `nil` if the member has not voted.
        public var vote: ServerID?
        /// The member's view of its cluster. Only the compact encoding transmits this value.
        package var membership: ReportedMembership?

        /// Creates an overview of a member.
        public init(
            id: ServerID, uid: ServerUID, cluster: ClusterName, machine: String, state: String, leader: ServerID?,
            note: String, values: [NamedValue], vote: ServerID? = nil
        ) {
            self.vote = vote
            self.id = id
            self.uid = uid
            self.cluster = cluster
            self.machine = machine
            self.state = state
            self.leader = leader
            self.note = note
            self.values = values
        }
    }

    /// The ID, name, incarnation and address of the reporting node.
    public var node: Hello.Node
    /// The node-wide metrics, including the metrics of the write-ahead log.
    public var values: [NamedValue]
    /// The other nodes that the reporting node knows.
    public var peers: [Peer]
    /// The members that the node hosts, sorted by name.
    public var servers: [Server]
    /// The node's histograms of durations.
    public var histograms: [NamedHistogram]
    /// Whether more members follow on another page.
    public var more: Bool
    /// The path of the node's data directory.
    public var dataDirectory: String
    /// The node's zone, such as a rack or a data centre.
    ///
    /// The string is empty if the node has no zone. A node reports its zone only together with its release.
    public var zone: String
    /// The Flotilla release that the node runs, which every supported node reports.
    public var release: Release?
    /// The node's free memory and disk space.
    package var freeCapacity = FreeCapacity()
    /// The staged members and frozen copies, which `servers` omits. Only the first page of an overview lists them.
    package var restores: [Server] = []
    /// The level of detail if the members are in the compact encoding, which requires a `release`. `nil` for the plain
    /// encoding.
    package var detail: OverviewDetail?

    /// Creates an overview of a node.
    public init(
        node: Hello.Node, values: [NamedValue], peers: [Peer], servers: [Server], histograms: [NamedHistogram] = [],
        more: Bool = false, dataDirectory: String = "", zone: String = "",
        release: Release? = nil
    ) {
        self.zone = zone
        self.release = release
        self.dataDirectory = dataDirectory
        self.node = node
        self.values = values
        self.peers = peers
        self.servers = servers
        self.histograms = histograms
        self.more = more
    }

    public func encode(into buffer: inout ByteBuffer) {
        let servers = detail == nil ? servers : []
        node.encode(into: &buffer)
        buffer.writeValues(values)
        buffer.writeList(peers) { buffer, peer in
            buffer.writeText(peer.name.description)
            buffer.writeAddress(peer.address)
            buffer.writeBool(peer.isUp)
            buffer.writeValues(peer.values)
        }
        buffer.writeList(servers) { buffer, server in
            buffer.writeServerID(server.id)
            buffer.writeIdentifier(server.uid)
            buffer.writeText(server.cluster.description)
            buffer.writeText(server.machine)
            buffer.writeText(server.state)
            buffer.writeBool(server.leader != nil)
            if let leader = server.leader { buffer.writeServerID(leader) }
            buffer.writeTruncatedText(server.note, limit: Limits.errorMessageBytes)
            buffer.writeValues(server.values)
        }
        buffer.writeList(histograms) { $1.encode(into: &$0) }
        buffer.writeBool(more)
        guard !dataDirectory.isEmpty || release != nil else { return }
        buffer.writeBool(true)
        buffer.writeTruncatedText(dataDirectory, limit: Limits.errorMessageBytes)
        buffer.writeList(servers) { buffer, server in
            buffer.writeBool(server.vote != nil)
            if let vote = server.vote { buffer.writeServerID(vote) }
        }
        guard let release else { return }
        buffer.writeBool(true)
        buffer.writeTruncatedText(zone)
        release.encode(into: &buffer)
        if freeCapacity != FreeCapacity() {
            buffer.write(.room)
            freeCapacity.encode(into: &buffer)
            freeCapacity.encodeAdditions(into: &buffer)
        }
        guard let detail else { return }
        buffer.write(.compactMembers)
        CompactMemberWriter.write(self.servers, detail, into: &buffer)
        guard !restores.isEmpty else { return }
        buffer.write(.restores)
        CompactMemberWriter.write(restores, detail, into: &buffer)
    }

    public init(from reader: inout WireReader) throws(WireError) {
        self.init(
            node: try Hello.Node(from: &reader), values: try reader.values(),
            peers: try reader.list(limit: Limits.frameBytes) { (reader) throws(WireError) -> Peer in
                Peer(
                    name: try reader.nodeName(), address: try reader.address(), isUp: try reader.bool(),
                    values: try reader.values())
            },
            servers: try reader.list(limit: Limits.frameBytes) { (reader) throws(WireError) -> Server in
                Server(
                    id: try reader.serverID(), uid: try reader.identifier(), cluster: try reader.clusterName(),
                    machine: try reader.string(), state: try reader.string(),
                    leader: try reader.bool() ? try reader.serverID() : nil,
                    note: try reader.string(limit: Limits.errorMessageBytes), values: try reader.values())
            },
            histograms: try reader.list(limit: 64) { (reader) throws(WireError) -> NamedHistogram in
                try NamedHistogram(from: &reader)
            },
            more: try reader.bool())
        guard reader.hasAddedFields() else { return }
        dataDirectory = try reader.string(limit: Limits.errorMessageBytes)
        let votes = try reader.list(limit: Limits.frameBytes) { (reader) throws(WireError) -> ServerID? in
            try reader.bool() ? try reader.serverID() : nil
        }
        guard votes.count == servers.count else {
            throw WireError(.malformed, "\(votes.count) votes of \(servers.count) servers")
        }
        for (position, vote) in votes.enumerated() { servers[position].vote = vote }
        guard reader.hasAddedFields() else { return }
        zone = try reader.string()
        release = try Release(from: &reader)
        if reader.consumeTag(.room) { freeCapacity = try FreeCapacity(from: &reader) }
        try freeCapacity.readAdditions(from: &reader)
        if reader.consumeTag(.compactMembers) { (servers, detail) = try CompactMemberReader.read(from: &reader) }
        if reader.consumeTag(.restores) { restores = try CompactMemberReader.read(from: &reader).0 }
    }
}

extension NodeOverview {
    /// Returns the node's metric with the given name, or `nil` if the node does not report it.
    package subscript(name: String) -> UInt64? { values.first { $0.name == name }?.value }
}

extension NodeOverview.Peer {
    /// Returns the metric about the peer with the given name, or `nil` if the node does not report it.
    package subscript(name: String) -> UInt64? { values.first { $0.name == name }?.value }
}

extension NodeOverview.Server {
    /// Returns the member's metric with the given name, or `nil` if the member does not report it.
    package subscript(name: String) -> UInt64? { values.first { $0.name == name }?.value }
}

extension ByteBuffer {
    fileprivate mutating func writeValues(_ values: [NamedValue]) {
        writeList(values) { buffer, value in
            buffer.writeTruncatedText(value.name)
            buffer.writeLittle(value.value)
        }
    }
}

extension WireReader {
    fileprivate mutating func values() throws(WireError) -> [NamedValue] {
        try list(limit: 1_024) { (reader) throws(WireError) -> NamedValue in
            NamedValue(try reader.string(), try reader.integer())
        }
    }
}

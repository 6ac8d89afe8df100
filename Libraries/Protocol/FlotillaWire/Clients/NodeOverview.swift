import NIOCore

/// A counter or a gauge. Names are part of the public interface: new ones are added, none is removed.
public struct NamedValue: Equatable, Sendable {
    /// Lower case with underscores. Counters end in `_total`; a unit is at the end.
    public var name: String
    public var value: UInt64

    public init(_ name: String, _ value: UInt64) {
        self.name = name
        self.value = value
    }
}

/// The state and the metrics of a node at one moment.
public struct NodeOverview: Equatable, Sendable, WireCodable {
    /// Another node, as this one sees it.
    public struct Peer: Equatable, Sendable {
        public var name: NodeName
        public var address: NodeAddress
        /// Whether the failure detector sees it as up.
        public var isUp: Bool
        /// Its metrics.
        public var values: [NamedValue]

        public init(name: NodeName, address: NodeAddress, isUp: Bool, values: [NamedValue]) {
            self.name = name
            self.address = address
            self.isUp = isUp
            self.values = values
        }
    }

    /// One server of the node.
    public struct Server: Equatable, Sendable {
        public var id: ServerID
        /// The identity of its storage.
        public var uid: ServerUID
        public var cluster: ClusterName
        /// The name of its state machine, as registered at the nodes.
        public var machine: String
        /// `follower`, `preCandidate`, `candidate` or `leader`; `nonVoter` or `promotable` for a follower without a
        /// vote (the latter until it has caught up); `removed` for one that is not a member any more; `halted` if its
        /// state machine has failed; `stopped`; `lost` if its files are damaged.
        public var state: String
        /// The leader, if the server knows one.
        public var leader: ServerID?
        /// Why the server is halted; empty otherwise.
        public var note: String
        /// Its metrics.
        public var values: [NamedValue]
        /// The server that it voted for in its current term, which may be itself. `nil` if it did not vote, and from a
        /// node of an older release.
        public var vote: ServerID?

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

    public var node: Hello.Node
    /// The metrics of the node as a whole, its write-ahead log included.
    public var values: [NamedValue]
    public var peers: [Peer]
    /// The servers of the node, in order of their names.
    public var servers: [Server]
    /// Distributions of durations.
    public var histograms: [NamedHistogram]
    /// Whether more servers follow.
    public var more: Bool
    /// The node's data directory; empty from a node of an older release.
    public var dataDirectory: String
    /// The zone that the node is in, such as a rack or a data centre; empty if it has none. Sent together with `release`.
    public var zone: String
    /// The release that the node runs; `nil` from a node of an older one.
    public var release: Release?
    /// Its free memory and disk space, from release 0.5 on.
    package var room = Room()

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
            buffer.writeText(server.note, limit: Limits.errorMessageBytes)
            buffer.writeValues(server.values)
        }
        buffer.writeList(histograms) { $1.encode(into: &$0) }
        buffer.writeBool(more)
        guard !dataDirectory.isEmpty || release != nil else { return }
        buffer.writeBool(true)
        buffer.writeText(dataDirectory, limit: Limits.errorMessageBytes)
        buffer.writeList(servers) { buffer, server in
            buffer.writeBool(server.vote != nil)
            if let vote = server.vote { buffer.writeServerID(vote) }
        }
        guard let release else { return }
        buffer.writeBool(true)
        buffer.writeText(zone)
        release.encode(into: &buffer)
        guard room != Room() else { return }
        buffer.write(.room)
        room.encode(into: &buffer)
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
        if reader.take(.room) { room = try Room(from: &reader) }
    }
}

extension ByteBuffer {
    fileprivate mutating func writeValues(_ values: [NamedValue]) {
        writeList(values) { buffer, value in
            buffer.writeText(value.name)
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

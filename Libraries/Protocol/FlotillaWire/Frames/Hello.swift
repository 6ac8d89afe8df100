import NIOCore

/// The version of a protocol or file format. Versions with the same major number are compatible.
@_documentation(visibility: internal)
public struct FormatVersion: Equatable, Sendable, CustomStringConvertible {
    /// The major version, which increases with changes that older readers would misinterpret.
    public var major: UInt16
    /// The minor version, which increases with additions that older readers can skip.
    public var minor: UInt16
    public init(major: UInt16, minor: UInt16) {
        self.major = major
        self.minor = minor
    }
    /// The version in the form `major.minor`.
    public var description: String { "\(major).\(minor)" }
    /// The version of the wire protocol that this library implements.
    public static let wire = FormatVersion(major: 1, minor: 0)
}

/// The handshake message, which identifies the sender and its protocol version.
///
/// The side that opened the connection sends `hello` as its first frame. The other side responds with `welcome`, which
/// has the same layout, or sends `error` and closes the connection.
@_documentation(visibility: internal)
public struct Hello: Equatable, Sendable {
    /// The magic number that starts a handshake message. Its bytes on the wire spell "FLTL".
    public static let magic: UInt32 = 0x4c54_4c46

    /// The kind of traffic that a connection between two nodes carries.
    public enum Lane: UInt8, Sendable, CaseIterable {
        /// All traffic between nodes.
        case log = 0
        /// Reserved for snapshots and repair. Nodes currently reject connections for this lane.
        case bulk = 1
    }

    /// The ID, name and address of a running node.
    public struct Node: Hashable, Sendable {
        /// The ID of the node's data directory.
        public var id: NodeID
        /// The node's name.
        public var name: NodeName
        /// The number of times that the node has started on its data directory.
        public var incarnation: Incarnation
        /// The address that the node advertises to clients and other nodes.
        public var address: NodeAddress
        /// Creates a description of a node.
        public init(id: NodeID, name: NodeName, incarnation: Incarnation, address: NodeAddress) {
            self.id = id
            self.name = name
            self.incarnation = incarnation
            self.address = address
        }
    }

    /// The state of a node's data directory at startup. Other nodes use these values to detect a node that runs on a
    /// stale copy of its directory.
    public struct Start: Equatable, Sendable {
        /// A random number that the node generated at this start and stored in the directory.
        public var number: UInt64
        /// The random number of the previous start, as read from the directory, or 0 for a new directory.
        public var previous: UInt64
        /// The number of the newest batch in the write-ahead log.
        public var lastBatch: UInt64
        public init(number: UInt64 = 0, previous: UInt64 = 0, lastBatch: UInt64 = 0) {
            self.number = number
            self.previous = previous
            self.lastBatch = lastBatch
        }
    }

    /// The kind of sender and receiver, with the information that identifies the sender.
    public enum Role: Equatable, Sendable {
        /// The sender and the receiver are both nodes.
        case peer(Node, Lane, Start)
        /// The sender is a client, identified by a random number that the client generated.
        case client(UInt64)
        /// The sender is a node that responds to a client's `hello`.
        case server(Node)
    }

    /// The protocol version of the sender.
    public var version: FormatVersion
    public var role: Role
    /// A bit for each optional feature that the sender understands.
    public var features: UInt64

    /// The feature bit of clients that allow the queries of one frame to be answered from different states.
    package static let separateQueriesFeature: UInt64 = 4
    /// The feature bit of clients that understand the error `noRoom`. Other clients receive `busy` instead.
    package static let noRoomFeature: UInt64 = 16
    /// The feature bit of clients that inspect or repair the fleet. A node reserves a few connections for such clients.
    package static let operatorFeature: UInt64 = 64
    /// The features that a client of this release announces.
    package static let clientFeatures = separateQueriesFeature | noRoomFeature
    /// The feature bits 0, 1, 3 and 5, which every supported node announces. Nodes of release 0.6 test them.
    package static let nodeFeatures: UInt64 = 0b10_1011

    /// Whether a node that has sent this hello is too old for this release.
    package var lacksNodeFeatures: Bool { features & Self.nodeFeatures != Self.nodeFeatures }

    /// Returns the reason why a node of an unsupported release is refused.
    package static func refusal(ofOldNode name: NodeName) -> String {
        "node \(name) runs a release before \(Release.oldestSupported). Stop all nodes, upgrade them, and start them again"
    }

    public init(role: Role, version: FormatVersion = .wire, features: UInt64 = 0) {
        self.version = version
        self.role = role
        self.features = features
    }
}

extension Hello: WireCodable {
    public func encode(into buffer: inout ByteBuffer) {
        buffer.writeLittle(Self.magic)
        buffer.writeLittle(version.major)
        buffer.writeLittle(version.minor)
        buffer.writeLittle(features)
        switch role {
        case .peer(let node, let lane, let start):
            buffer.writeLittle(UInt8(1))
            node.encode(into: &buffer)
            buffer.writeLittle(lane.rawValue)
            buffer.writeLittle(start.number)
            buffer.writeLittle(start.previous)
            buffer.writeLittle(start.lastBatch)
        case .client(let number):
            buffer.writeLittle(UInt8(2))
            buffer.writeLittle(number)
        case .server(let node):
            buffer.writeLittle(UInt8(3))
            node.encode(into: &buffer)
        }
    }

    public init(from reader: inout WireReader) throws(WireError) {
        guard try reader.integer(as: UInt32.self) == Self.magic else {
            throw WireError(.malformed, "this is not the Flotilla protocol")
        }
        let version = FormatVersion(major: try reader.integer(), minor: try reader.integer())
        guard version.major == FormatVersion.wire.major else {
            throw WireError(
                .version, "the other side uses protocol \(version), and this side uses \(FormatVersion.wire)")
        }
        let features: UInt64 = try reader.integer()
        let role: Role
        switch try reader.integer(as: UInt8.self) {
        case 1:
            let node = try Node(from: &reader)
            let number: UInt8 = try reader.integer()
            guard let lane = Lane(rawValue: number) else { throw WireError(.malformed, "unknown lane \(number)") }
            role = .peer(
                node, lane,
                Start(
                    number: try reader.integer(), previous: try reader.integer(),
                    lastBatch: try reader.position(as: "batch")))
        case 2: role = .client(try reader.integer())
        case 3: role = .server(try Node(from: &reader))
        case let number: throw WireError(.malformed, "unknown role \(number)")
        }
        self.init(role: role, version: version, features: features)
    }
}

extension Hello.Node: WireCodable {
    public func encode(into buffer: inout ByteBuffer) {
        buffer.writeIdentifier(id)
        buffer.writeText(name.description)
        buffer.writeLittle(incarnation.rawValue)
        buffer.writeAddress(address)
    }

    public init(from reader: inout WireReader) throws(WireError) {
        self.init(
            id: try reader.identifier(), name: try reader.nodeName(),
            incarnation: Incarnation(try reader.position(as: "start count")), address: try reader.address())
    }
}

import NIOCore

/// The version of a protocol or a file format. Versions of the same major number understand each other: a higher minor
/// number only adds.
@_documentation(visibility: internal)
public struct FormatVersion: Equatable, Sendable, CustomStringConvertible {
    /// Rises with changes that older readers would misunderstand.
    public var major: UInt16
    /// Rises with additions that older readers can skip.
    public var minor: UInt16
    public init(major: UInt16, minor: UInt16) {
        self.major = major
        self.minor = minor
    }
    /// `major.minor`.
    public var description: String { "\(major).\(minor)" }
    /// The wire protocol that this library speaks.
    public static let wire = FormatVersion(major: 1, minor: 0)
}

/// The first frame in each direction of a connection: who the sender is, and which protocol it speaks. The side that
/// dialled sends `hello`. The other side answers with `welcome`, which has the same body, or sends `error` and closes.
@_documentation(visibility: internal)
public struct Hello: Equatable, Sendable {
    /// "FLTL" as bytes on the wire.
    public static let magic: UInt32 = 0x4c54_4c46

    /// What a connection between nodes is used for.
    public enum Lane: UInt8, Sendable, CaseIterable {
        /// Control messages and log entries.
        case log = 0
        /// Snapshots and repair.
        case bulk = 1
    }

    /// Who a node is.
    public struct Node: Equatable, Sendable {
        public var id: NodeID
        public var name: NodeName
        /// How often it has been started on its data directory.
        public var incarnation: Incarnation
        /// The address at which others reach it.
        public var address: NodeAddress
        public init(id: NodeID, name: NodeName, incarnation: Incarnation, address: NodeAddress) {
            self.id = id
            self.name = name
            self.incarnation = incarnation
            self.address = address
        }
    }

    /// What a node found in its data directory when it was started. Other nodes use it to recognise a node that runs on
    /// an old copy of its data.
    public struct Start: Equatable, Sendable {
        /// A random number drawn at this start and kept in the directory.
        public var number: UInt64
        /// The number of the start before, as found in the directory; 0 in a new one.
        public var previous: UInt64
        /// The number of the newest batch in the write-ahead log.
        public var lastBatch: UInt64
        public init(number: UInt64 = 0, previous: UInt64 = 0, lastBatch: UInt64 = 0) {
            self.number = number
            self.previous = previous
            self.lastBatch = lastBatch
        }
    }

    /// Who speaks.
    public enum Role: Equatable, Sendable {
        /// A node, to another node.
        case peer(Node, Lane, Start)
        /// A client, with a random number that it has drawn for itself.
        case client(UInt64)
        /// A node, in its welcome to a client.
        case server(Node)
    }

    /// The protocol version of the sender.
    public var version: FormatVersion
    public var role: Role
    /// A bit for each optional feature that the sender understands.
    public var features: UInt64

    /// The feature of nodes that keep a roster, and answer which names they hold and how far their members are.
    public static let fleetFeature: UInt64 = 1
    /// The feature of nodes that take chunks of a snapshot before they have requested them.
    package static let earlyChunksFeature: UInt64 = 2
    /// The feature of clients that don't need the queries of one frame answered from one state.
    package static let separateQueriesFeature: UInt64 = 4
    /// The feature of nodes that know `HealingMessage`, and the identities of fleets.
    package static let healingFeature: UInt64 = 8
    /// The feature of clients that know the error `noRoom`. Others get `busy` in its place.
    package static let noRoomFeature: UInt64 = 16
    /// The feature of nodes that let a founded fleet claim an empty node by dialling it.
    package static let claimsFeature: UInt64 = 32
    /// What a client of this release announces.
    package static let clientFeatures = separateQueriesFeature | noRoomFeature
    /// What a node of this release announces.
    package static let nodeFeatures = fleetFeature | earlyChunksFeature | healingFeature | claimsFeature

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

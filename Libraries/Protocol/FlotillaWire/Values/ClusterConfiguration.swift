import NIOCore

/// The role of a member in its cluster.
public enum MemberRole: Equatable, Hashable, Sendable {
    /// Votes, and counts for majorities.
    case voter
    /// Receives the log, but has no vote and does not count for majorities (a learner).
    case nonVoter
    /// A non-voter that the leader makes a voter once its log has reached the target.
    case promotable(target: LogIndex)
}

/// One member of a cluster: its identities, and where it is reached.
public struct Member: Hashable, Sendable {
    /// Its name, and its node's.
    public var id: ServerID
    /// The identity of its storage. Another server of the same name has another one.
    public var uid: ServerUID
    /// The identity of the node that hosts it.
    public var nodeID: NodeID
    /// The address of that node when the configuration was made.
    public var address: NodeAddress
    public var role: MemberRole

    public init(id: ServerID, uid: ServerUID, nodeID: NodeID, address: NodeAddress, role: MemberRole = .voter) {
        self.id = id
        self.uid = uid
        self.nodeID = nodeID
        self.address = address
        self.role = role
    }

    public var isVoter: Bool { role == .voter }

    /// Whether this is a learner that is to become a voter.
    package var isPromotable: Bool { if case .promotable = role { true } else { false } }
}

/// The members of a cluster, from some index of its log on, in the order in which they were added.
public struct ClusterConfiguration: Hashable, Sendable {
    /// A member that is being replaced by one on another node.
    public struct Move: Hashable, Sendable {
        /// The member that leaves once the new one works.
        public var old: ServerUID
        /// The member that takes its place.
        public var new: ServerUID

        public init(old: ServerUID, new: ServerUID) {
            self.old = old
            self.new = new
        }

        /// Whether a server is the old or the new member.
        public func involves(_ uid: ServerUID) -> Bool { uid == old || uid == new }
    }

    public var members: [Member]
    /// What the cluster's entries and snapshots may contain from here on.
    public var formatLevel = FormatLevel.original
    /// The open move. Both of its servers are members. Needs `FormatLevel.moves`.
    public var move: Move?
    /// `nil` below `FormatLevel.healing`, and for the private store of one node. Such a cluster counts as pinned.
    public var intent: Intent?
    /// `nil` below `FormatLevel.histories`, and for a cluster that was never shrunk.
    package var history: HistoryID?

    public init(members: [Member]) { self.members = members }

    /// How many members the cluster is meant to have: the two of an open move count as one.
    public var size: Int { members.count - (move == nil ? 0 : 1) }

    public var voters: [Member] { members.filter(\.isVoter) }

    /// The member whose storage has this identity.
    public func member(_ uid: ServerUID) -> Member? { members.first { $0.uid == uid } }

    /// Whether the storage with this identity belongs to a voter.
    public func isVoter(_ uid: ServerUID) -> Bool { member(uid)?.isVoter ?? false }
}

extension Member: WireCodable {
    public func encode(into buffer: inout ByteBuffer) {
        buffer.writeServerID(id)
        buffer.writeIdentifier(uid)
        buffer.writeIdentifier(nodeID)
        buffer.writeAddress(address)
        role.encode(into: &buffer)
    }

    public init(from reader: inout WireReader) throws(WireError) {
        let id = try reader.serverID()
        let uid: ServerUID = try reader.identifier()
        let nodeID: NodeID = try reader.identifier()
        let address = try reader.address()
        self.init(id: id, uid: uid, nodeID: nodeID, address: address, role: try MemberRole(from: &reader))
    }
}

extension MemberRole: WireCodable {
    public func encode(into buffer: inout ByteBuffer) {
        let (number, target): (UInt8, LogIndex) =
            switch self {
            case .voter: (0, .zero)
            case .nonVoter: (1, .zero)
            case .promotable(let target): (2, target)
            }
        buffer.writeLittle(number)
        buffer.writeLittle(target.rawValue)
    }

    public init(from reader: inout WireReader) throws(WireError) {
        let number: UInt8 = try reader.integer()
        let target = try reader.index()
        let roles: [MemberRole] = [.voter, .nonVoter, .promotable(target: target)]
        guard Int(number) < roles.count else { throw WireError(.malformed, "unknown member role \(number)") }
        self = roles[Int(number)]
    }
}

/// `encode(into:)` and `init(from:)` cover only the members, as releases 0.1 and 0.2 expect them in the middle of a message.
/// Level, move, intent and history are additions, which stand at the end of whatever holds the configuration.
extension ClusterConfiguration: WireCodable {
    public func encode(into buffer: inout ByteBuffer) {
        buffer.writeList(members) { $1.encode(into: &$0) }
    }

    public init(from reader: inout WireReader) throws(WireError) {
        let members = try reader.list(limit: Limits.members) { (reader) throws(WireError) -> Member in
            try Member(from: &reader)
        }
        guard !members.isEmpty, Set(members.map(\.uid)).count == members.count,
            Set(members.map(\.id)).count == members.count
        else { throw WireError(.malformed, "a configuration without members or with the same one twice") }
        self.init(members: members)
    }
}

extension ClusterConfiguration {
    /// Reads a configuration that nothing follows, such as the body of an entry.
    package init(whole reader: inout WireReader) throws(WireError) {
        try self.init(from: &reader)
        try readAdditions(from: &reader)
    }

    /// Writes a configuration that nothing follows, such as the body of an entry.
    package func encodeWhole(into buffer: inout ByteBuffer) {
        encode(into: &buffer)
        encodeAdditions(into: &buffer)
    }

    /// Writes level, move, intent and history; nothing at the original level.
    package func encodeAdditions(into buffer: inout ByteBuffer) {
        guard formatLevel > .original else { return }
        buffer.writeBool(true)
        buffer.writeLittle(formatLevel.rawValue)
        buffer.writeIdentifier(optional: move?.old)
        buffer.writeIdentifier(optional: move?.new)
        if let intent {
            buffer.writeBool(true)
            intent.encode(into: &buffer)
        }
        buffer.writeHistories([history])
    }

    /// Reads level, move, intent and history, if they are there.
    package mutating func readAdditions(from reader: inout WireReader) throws(WireError) {
        guard reader.hasAddedFields() else { return }
        formatLevel = FormatLevel(try reader.integer())
        let (old, new): (ServerUID, ServerUID) = (try reader.identifier(), try reader.identifier())
        if formatLevel >= .healing, reader.hasAddedFields() { intent = try Intent(from: &reader) }
        if formatLevel >= .histories, reader.take(.histories) { history = HistoryID(rawValue: try reader.integer()) }
        guard old != .none || new != .none else { return }
        guard old != new, member(old) != nil, member(new) != nil, formatLevel >= .moves else {
            throw WireError(.malformed, "a move from \(old) to \(new), which are not two members")
        }
        move = Move(old: old, new: new)
    }
}

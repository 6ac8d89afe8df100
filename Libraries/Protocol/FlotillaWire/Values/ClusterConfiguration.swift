import NIOCore

/// The role of a member in its cluster.
public enum MemberRole: Equatable, Hashable, Sendable {
    /// A member that votes in elections and counts towards the majority that commits an entry.
    case voter
    /// A member that replicates the log, but does not vote or count towards a majority. Also called a learner.
    case nonVoter
    /// A non-voter that the leader promotes to a voter once the member's log has reached the index `target`.
    case promotable(target: LogIndex)
}

/// A member of a cluster, which is the cluster's replica on one node.
public struct Member: Hashable, Sendable {
    /// The member's full name, written `name@node`.
    public var id: ServerID
    /// The member's unique ID. A later member with the same name has a different ID.
    public var uid: ServerUID
    /// The ID of the node that hosts the member.
    public var nodeID: NodeID
    /// The address that the member's node had when the configuration was created.
    public var address: NodeAddress
    /// Whether the member is a voter, a non-voter, or a non-voter that awaits promotion.
    public var role: MemberRole

    /// Creates a description of a member. Creating the value does not add the member to a cluster.
    public init(id: ServerID, uid: ServerUID, nodeID: NodeID, address: NodeAddress, role: MemberRole = .voter) {
        self.id = id
        self.uid = uid
        self.nodeID = nodeID
        self.address = address
        self.role = role
    }

    /// Whether the member's role is ``MemberRole/voter``.
    public var isVoter: Bool { role == .voter }

    /// Whether the member is a non-voter that awaits promotion.
    package var isPromotable: Bool { if case .promotable = role { true } else { false } }
}

/// The membership of a cluster.
///
/// A configuration is stored in the cluster's Raft log, and applies from its log entry until the next configuration.
public struct ClusterConfiguration: Hashable, Sendable {
    /// The replacement of a member by a new member on another node.
    public struct Move: Hashable, Sendable {
        /// The member that is removed once the new member has caught up.
        public var old: ServerUID
        /// The member that replaces the old member.
        public var new: ServerUID

        /// Creates a description of a move from the IDs of its two members.
        public init(old: ServerUID, new: ServerUID) {
            self.old = old
            self.new = new
        }

        /// Returns whether `uid` is the ID of the old or the new member.
        public func involves(_ uid: ServerUID) -> Bool { uid == old || uid == new }
    }

    /// All members, including non-voters, in the order in which they were added.
    public var members: [Member]
    /// The format level, which determines what the cluster's subsequent log entries and snapshots may contain.
    public var formatLevel = FormatLevel.original
    /// The move in progress, or `nil` if no member is being moved.
    ///
    /// Both members of the move are listed in ``members``. Moves require ``FormatLevel/moves``.
    public var move: Move?
    /// The cluster's target number of voters, and whether the fleet manages the members automatically.
    ///
    /// The value is `nil` below ``FormatLevel/healing``, and for the private store of a single node. A cluster without
    /// an intent is treated as pinned to its nodes.
    public var intent: Intent?
    /// The random ID that the cluster received at its latest recovery from quorum loss with `server shrink`. The ID
    /// distinguishes logs that were recovered separately. The value is `nil` below `FormatLevel.histories`, and if the
    /// cluster was never recovered.
    package var history: HistoryID?

    /// Creates a configuration with the original format level, no move in progress and no target size.
    public init(members: [Member]) { self.members = members }

    /// The number of members, counting the old and the new member of a move as one member.
    public var size: Int { members.count - (move == nil ? 0 : 1) }

    /// The members that vote.
    public var voters: [Member] { members.filter(\.isVoter) }

    /// Returns the member with the given ID, or `nil` if the configuration has no such member.
    public func member(_ uid: ServerUID) -> Member? { members.first { $0.uid == uid } }

    /// Returns whether the configuration has a voter with the given ID.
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

/// `encode(into:)` and `init(from:)` cover only the members, because releases 0.1 and 0.2 expect that layout in the
/// middle of a message. The format level, move, intent and history ID are called the *additions*, and are encoded at
/// the end of the enclosing message or entry.
extension ClusterConfiguration: WireCodable {
    public func encode(into buffer: inout ByteBuffer) {
        buffer.writeList(members) { $1.encode(into: &$0) }
    }

    public init(from reader: inout WireReader) throws(WireError) {
        let members = try reader.list(limit: Limits.members) { (reader) throws(WireError) -> Member in
            try Member(from: &reader)
        }
        let hasDuplicate = members.indices.contains { last in
            members[..<last].contains { $0.uid == members[last].uid || $0.id == members[last].id }
        }
        guard !members.isEmpty, !hasDuplicate else {
            throw WireError(.malformed, "a configuration without members or with the same one twice")
        }
        self.init(members: members)
    }
}

extension ClusterConfiguration {
    /// Reads the members, followed by the optional format level, move, intent and history ID. No other field may follow
    /// the configuration, as in the body of a log entry.
    package init(whole reader: inout WireReader) throws(WireError) {
        try self.init(from: &reader)
        try readAdditions(from: &reader)
    }

    /// Writes the members, followed by the optional format level, move, intent and history ID. No other field may
    /// follow the configuration, as in the body of a log entry.
    package func encodeWhole(into buffer: inout ByteBuffer) {
        encode(into: &buffer)
        encodeAdditions(into: &buffer)
    }

    /// Writes the optional fields `formatLevel`, `move`, `intent` and `history`. Writes nothing at the original format
    /// level.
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

    /// Reads the optional fields `formatLevel`, `move`, `intent` and `history`, if they are present.
    package mutating func readAdditions(from reader: inout WireReader) throws(WireError) {
        guard reader.hasAddedFields() else { return }
        formatLevel = FormatLevel(try reader.integer())
        let (old, new): (ServerUID, ServerUID) = (try reader.identifier(), try reader.identifier())
        if formatLevel >= .healing, reader.hasAddedFields() { intent = try Intent(from: &reader) }
        if formatLevel >= .histories, reader.consumeTag(.histories) {
            history = HistoryID(rawValue: try reader.integer())
        }
        guard old != .none || new != .none else { return }
        guard old != new, member(old) != nil, member(new) != nil, formatLevel >= .moves else {
            throw WireError(.malformed, "a move from \(old) to \(new), which are not two members")
        }
        move = Move(old: old, new: new)
    }
}

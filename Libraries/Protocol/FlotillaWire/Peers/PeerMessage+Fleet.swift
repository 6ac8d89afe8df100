import NIOCore

/// How willing a node is to lead clusters. Where there is a choice, the earlier case leads.
@_documentation(visibility: internal)
public enum Willingness: UInt8, Sendable, CaseIterable, Comparable {
    case willing = 0
    /// The node leads only where no other can, by its settings.
    case lastResort = 1
    /// An operator has moved its leaders away, and is about to stop it.
    case drained = 2

    public static func < (left: Willingness, right: Willingness) -> Bool { left.rawValue < right.rawValue }
}

extension PeerMessage {
    /// Rows of the sender's roster. It is the first frame after hello, with all rows, and follows each change.
    public struct RosterUpdate: Equatable, Sendable {
        public var roster: Roster
        /// How willing the sender is to lead.
        public var willingness: Willingness
        /// Only in the first frame.
        public var introduction: Introduction?

        public init(roster: Roster, willingness: Willingness, introduction: Introduction? = nil) {
            self.roster = roster
            self.willingness = willingness
            self.introduction = introduction
        }
    }

    /// What decides, beside their rosters, whether two nodes connect that have never heard of each other.
    public struct Introduction: Equatable, Sendable {
        /// Why the sender has this connection.
        public enum Reason: UInt8, Sendable, CaseIterable {
            /// The other side has dialled.
            case accepted = 0
            /// It has dialled a node of another name than the one that has answered.
            case dialledAnother = 1
            /// It has dialled a node of the name that has answered.
            case dialled = 2
            /// The same, because an operator wants the two to meet.
            case meeting = 3
        }

        public var reason: Reason
        /// Whether the sender's settings name other nodes.
        public var hasPeers: Bool
        /// The nodes that the sender sees as up, including itself.
        public var up: [NodeID]

        public init(reason: Reason, hasPeers: Bool, up: [NodeID]) {
            self.reason = reason
            self.hasPeers = hasPeers
            self.up = up
        }
    }

    /// Asks whether the receiver holds a name for another cluster.
    public struct NameQuestion: Equatable, Sendable {
        public var name: ClusterName
        /// The cluster for which the sender holds the name; `nil` if it only looks for one.
        public var cluster: ClusterID?
        /// Whether that cluster has a majority, and is about to elect its first leader.
        public var isElecting: Bool

        public init(name: ClusterName, cluster: ClusterID? = nil, isElecting: Bool = false) {
            self.name = name
            self.cluster = cluster
            self.isElecting = isElecting
        }
    }

    /// How far a member is, as it tells its leader.
    public struct ProgressReport: Equatable, Sendable {
        public var address: ConsensusAddress
        /// The last entry that it has applied; `nil` if it applies nothing now.
        public var applied: LogIndex?
        /// Whether it is connected to a quorum, and its node can store commands and has a disk that is fast enough.
        public var canLead: Bool

        public init(address: ConsensusAddress, applied: LogIndex?, canLead: Bool) {
            self.address = address
            self.applied = applied
            self.canLead = canLead
        }
    }

    static func nameQuestions(from reader: inout WireReader) throws(WireError) -> [NameQuestion] {
        try reader.list(limit: Limits.clustersPerPage) { (reader) throws(WireError) -> NameQuestion in
            NameQuestion(
                name: try reader.clusterName(), cluster: try reader.optionalIdentifier(), isElecting: try reader.bool())
        }
    }

    static func encode(_ questions: [NameQuestion], into buffer: inout ByteBuffer) {
        buffer.writeList(questions) { buffer, question in
            buffer.writeText(question.name.description)
            buffer.writeIdentifier(optional: question.cluster)
            buffer.writeBool(question.isElecting)
        }
    }
}

extension PeerMessage.RosterUpdate: WireCodable {
    public func encode(into buffer: inout ByteBuffer) {
        roster.encode(into: &buffer)
        buffer.writeLittle(willingness.rawValue)
        buffer.writeBool(introduction != nil)
        guard let introduction else { return }
        buffer.writeLittle(introduction.reason.rawValue)
        buffer.writeBool(introduction.hasPeers)
        buffer.writeList(introduction.up) { $0.writeIdentifier($1) }
    }

    public init(from reader: inout WireReader) throws(WireError) {
        self.init(roster: try Roster(from: &reader), willingness: try reader.choice("willingness to lead"))
        guard try reader.bool() else { return }
        introduction = PeerMessage.Introduction(
            reason: try reader.choice("reason for a connection"), hasPeers: try reader.bool(),
            up: try reader.list(limit: Limits.rosterNodes) { (reader) throws(WireError) -> NodeID in
                try reader.identifier()
            })
    }
}

extension PeerMessage.ProgressReport: WireCodable {
    public func encode(into buffer: inout ByteBuffer) {
        address.encode(into: &buffer)
        buffer.writeBool(applied != nil)
        if let applied { buffer.writeLittle(applied.rawValue) }
        buffer.writeBool(canLead)
    }

    public init(from reader: inout WireReader) throws(WireError) {
        self.init(
            address: try ConsensusAddress(from: &reader), applied: try reader.bool() ? try reader.index() : nil,
            canLead: try reader.bool())
    }
}

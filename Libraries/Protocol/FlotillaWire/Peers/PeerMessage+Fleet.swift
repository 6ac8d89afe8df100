import NIOCore

/// A node's preference for hosting leaders. Clusters prefer a leader on the node with the lowest value.
package enum Willingness: UInt8, Sendable, CaseIterable, Comparable {
    case willing = 0
    /// The node is configured to host a leader only if no other node can.
    case lastResort = 1
    /// An operator has moved the node's leaders to other nodes, and is about to stop the node.
    case drained = 2

    package static func < (left: Willingness, right: Willingness) -> Bool { left.rawValue < right.rawValue }
}

extension PeerMessage {
    /// Rows of the sender's `Roster`, the fleet's table of nodes. The first frame after the handshake contains all
    /// rows, and later frames report changes.
    package struct RosterUpdate: Equatable, Sendable {
        package var roster: Roster
        /// The sending node's preference for hosting leaders.
        package var willingness: Willingness
        /// The information that the receiver needs to decide whether to accept the connection. Present only while the
        /// nodes are establishing the connection.
        package var introduction: Introduction?

        package init(roster: Roster, willingness: Willingness, introduction: Introduction? = nil) {
            self.roster = roster
            self.willingness = willingness
            self.introduction = introduction
        }
    }

    /// The information that two nodes exchange on a new connection, in addition to their tables of known nodes
    /// (`Roster`), to decide whether to accept each other as peers.
    package struct Introduction: Equatable, Sendable {
        /// How the connection was opened, from the sender's point of view.
        package enum Reason: UInt8, Sendable, CaseIterable {
            /// The sender accepted a connection that the receiver opened.
            case accepted = 0
            /// The sender opened the connection, but expected a node with a name other than the receiver's.
            case dialledAnother = 1
            /// The sender opened the connection, and expected a node with the receiver's name.
            case dialled = 2
            /// Like `dialled`, but an operator requested the connection with `meetNode`.
            case meeting = 3
        }

        package var reason: Reason
        /// Whether the sender's `peers` setting lists other nodes.
        package var hasPeers: Bool
        /// The nodes that the sender sees as up, including itself.
        package var up: [NodeID]

        package init(reason: Reason, hasPeers: Bool, up: [NodeID]) {
            self.reason = reason
            self.hasPeers = hasPeers
            self.up = up
        }
    }

    /// Asks whether the receiver hosts a different cluster with the given name.
    package struct NameQuestion: Equatable, Sendable {
        package var name: ClusterName
        /// The ID of the sender's own cluster with this name, or `nil` for a simple lookup.
        package var cluster: ClusterID?
        /// Whether the sender's member has won a pre-vote, so that its cluster is about to elect its first leader.
        package var isElecting: Bool

        package init(name: ClusterName, cluster: ClusterID? = nil, isElecting: Bool = false) {
            self.name = name
            self.cluster = cluster
            self.isElecting = isElecting
        }
    }

    /// A member's report to its leader on how much of the log the member has applied.
    package struct ProgressReport: Equatable, Sendable {
        package var address: ConsensusAddress
        /// The index of the last applied entry, or `nil` if the member is not currently applying entries.
        package var applied: LogIndex?
        /// Whether the member is fit to become leader: the member reaches a majority, and its node has capacity for
        /// commands and a disk that is not slow.
        package var canLead: Bool

        package init(address: ConsensusAddress, applied: LogIndex?, canLead: Bool) {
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
    package func encode(into buffer: inout ByteBuffer) {
        roster.encode(into: &buffer)
        buffer.writeLittle(willingness.rawValue)
        buffer.writeBool(introduction != nil)
        guard let introduction else { return }
        buffer.writeLittle(introduction.reason.rawValue)
        buffer.writeBool(introduction.hasPeers)
        buffer.writeList(introduction.up) { $0.writeIdentifier($1) }
    }

    package init(from reader: inout WireReader) throws(WireError) {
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
    package func encode(into buffer: inout ByteBuffer) {
        address.encode(into: &buffer)
        buffer.writeBool(applied != nil)
        if let applied { buffer.writeLittle(applied.rawValue) }
        buffer.writeBool(canLead)
    }

    package init(from reader: inout WireReader) throws(WireError) {
        self.init(
            address: try ConsensusAddress(from: &reader), applied: try reader.bool() ? try reader.index() : nil,
            canLead: try reader.bool())
    }
}

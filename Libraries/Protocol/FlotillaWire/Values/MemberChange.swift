import NIOCore

/// A membership change that affects a single member (Ongaro 2014, section 4.1).
package enum MemberChange: Equatable, Sendable, WireCodable {
    /// Adds a member on a node, or changes the role of the node's existing member. The leader chooses the target index
    /// of a promotable member.
    case add(on: NodeName, MemberRole)
    /// Removes a member.
    case remove(ServerID)
    /// Moves a member to another node. The leader adds a member on that node, and removes the old member once the new
    /// member has caught up. Passing the member's current node cancels the move in progress. Requires
    /// `FormatLevel.moves`.
    case move(ServerUID, to: NodeName)

    package func encode(into buffer: inout ByteBuffer) {
        switch self {
        case .add(let node, let role):
            buffer.writeInteger(UInt8(0))
            buffer.writeText(node.description)
            role.encode(into: &buffer)
        case .remove(let server):
            buffer.writeInteger(UInt8(1))
            buffer.writeServerID(server)
        case .move(let member, let node):
            buffer.writeInteger(UInt8(2))
            buffer.writeIdentifier(member)
            buffer.writeText(node.description)
        }
    }

    package init(from reader: inout WireReader) throws(WireError) {
        let kind: UInt8 = try reader.integer()
        switch kind {
        case 0: self = .add(on: try reader.nodeName(), try MemberRole(from: &reader))
        case 1: self = .remove(try reader.serverID())
        case 2: self = .move(try reader.identifier(), to: try reader.nodeName())
        default: throw WireError(.malformed, "unknown change of members \(kind)")
        }
    }
}

/// The result of a membership change that the leader has appended to its Raft log.
public struct MemberChanged: Equatable, Sendable, WireCodable {
    /// The ID of the affected member. For a move, this is the ID of the new member.
    public var member: ServerUID
    /// The index of the log entry that contains the new configuration.
    public var index: LogIndex
    /// The term of the log entry that contains the new configuration.
    public var term: Term
    /// The leader that appended the entry.
    public var leader: ServerID

    /// Creates the result of a membership change.
    public init(member: ServerUID, index: LogIndex, term: Term, leader: ServerID) {
        self.member = member
        self.index = index
        self.term = term
        self.leader = leader
    }

    public func encode(into buffer: inout ByteBuffer) {
        buffer.writeIdentifier(member)
        buffer.writeLittle(index.rawValue)
        buffer.writeLittle(term.rawValue)
        buffer.writeServerID(leader)
    }

    public init(from reader: inout WireReader) throws(WireError) {
        self.init(
            member: try reader.identifier(), index: try reader.index(), term: try reader.term(),
            leader: try reader.serverID())
    }
}

import NIOCore

/// A change of one member of a cluster (Ongaro 2014, section 4.1).
@_documentation(visibility: internal)
public enum MemberChange: Equatable, Sendable, WireCodable {
    /// Adds a member on a node, or changes the role of the member there. The leader sets the target of a promotable
    /// member.
    case add(on: NodeName, MemberRole)
    /// Removes a member.
    case remove(ServerID)
    /// Adds a member on a node in place of this one, which the leader removes once the new one works. With the
    /// member's own node, it cancels an open move. Only for a leader whose cluster has `FormatLevel.moves`.
    case move(ServerUID, to: NodeName)

    public func encode(into buffer: inout ByteBuffer) {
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

    public init(from reader: inout WireReader) throws(WireError) {
        let kind: UInt8 = try reader.integer()
        switch kind {
        case 0: self = .add(on: try reader.nodeName(), try MemberRole(from: &reader))
        case 1: self = .remove(try reader.serverID())
        case 2: self = .move(try reader.identifier(), to: try reader.nodeName())
        default: throw WireError(.malformed, "unknown change of members \(kind)")
        }
    }
}

/// A change of members that the leader has appended to its log.
public struct MemberChanged: Equatable, Sendable, WireCodable {
    /// The identity of the member's storage.
    public var member: ServerUID
    /// The index of the new configuration in the log.
    public var index: LogIndex
    /// The term of that entry.
    public var term: Term
    /// The leader that appended it.
    public var leader: ServerID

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

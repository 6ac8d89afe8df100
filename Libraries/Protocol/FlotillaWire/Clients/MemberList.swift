import NIOCore

/// A cluster's members and their replication progress, as reported by the leader.
public struct MemberList: Equatable, Sendable, WireCodable {
    /// The leader that reported the list.
    public var leader: ServerID
    /// The leader's term.
    public var term: Term
    /// The latest configuration that the leader has appended, committed or not.
    public var configuration: ClusterConfiguration
    /// For each member, the highest index at which the member's log is known to match the leader's log.
    ///
    /// The array has the same order as the members of ``configuration``.
    public var matched: [LogIndex]
    /// For each member, the index of the next entry that the leader will send.
    ///
    /// The array has the same order as the members of ``configuration``. The leader's own element is the index after
    /// its last entry.
    public var next: [LogIndex]
    /// The members with which the cluster was created, including members that have since been removed.
    public var initial: [ServerID]
    /// For each member, whether the leader's node considers the member's node up.
    ///
    /// The array has the same order as the members of ``configuration``.
    public var isUp: [Bool]

    /// Creates a member list.
    ///
    /// `matched`, `next` and `isUp` must have one element per member of `configuration`.
    public init(
        leader: ServerID, term: Term, configuration: ClusterConfiguration, matched: [LogIndex], next: [LogIndex],
        initial: [ServerID], isUp: [Bool]
    ) {
        self.leader = leader
        self.term = term
        self.configuration = configuration
        self.matched = matched
        self.next = next
        self.initial = initial
        self.isUp = isUp
    }

    public func encode(into buffer: inout ByteBuffer) {
        buffer.writeServerID(leader)
        buffer.writeLittle(term.rawValue)
        configuration.encode(into: &buffer)
        buffer.writeList(matched) { $0.writeLittle($1.rawValue) }
        buffer.writeList(next) { $0.writeLittle($1.rawValue) }
        buffer.writeList(initial) { $0.writeServerID($1) }
        buffer.writeBool(true)
        buffer.writeList(isUp) { $0.writeBool($1) }
        configuration.encodeAdditions(into: &buffer)
    }

    public init(from reader: inout WireReader) throws(WireError) {
        func index(_ reader: inout WireReader) throws(WireError) -> LogIndex { try reader.index() }
        func server(_ reader: inout WireReader) throws(WireError) -> ServerID { try reader.serverID() }
        self.init(
            leader: try reader.serverID(), term: try reader.term(),
            configuration: try ClusterConfiguration(from: &reader),
            matched: try reader.list(limit: Limits.members, index), next: try reader.list(limit: Limits.members, index),
            initial: try reader.list(limit: Limits.members, server), isUp: [])
        for positions in [matched, next] where positions.count != configuration.members.count {
            throw WireError(.malformed, "\(positions.count) positions of \(configuration.members.count) members")
        }
        try reader.expectAddedFields()
        isUp = try reader.list(limit: Limits.members) { (reader) throws(WireError) -> Bool in try reader.bool() }
        guard isUp.count == configuration.members.count else {
            throw WireError(.malformed, "\(isUp.count) states of \(configuration.members.count) members")
        }
        try configuration.readAdditions(from: &reader)
    }
}

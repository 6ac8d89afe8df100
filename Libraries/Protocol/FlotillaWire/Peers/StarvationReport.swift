import NIOCore

/// Tells a leader that a member is stuck because its node lacks memory or disk space.
package struct StarvationReport: Equatable, Sendable, WireCodable {
    /// The member that sends the report, which may not know yet that it was removed from its cluster.
    package let member: Stray
    /// The index of the last entry that the member has applied. The value is zero if the member cannot reclaim disk
    /// space, because applying further entries would then not help the member.
    package let applied: LogIndex
    /// The size of the largest new member that would fit on the node in place of the sender.
    package let capacity: MemberSize
    /// The disk space in bytes that the reporting member can still use beside its existing files, or 0 if the member
    /// lacks memory. The leader does not replace the member if the cluster's data is smaller than this size.
    package let spareDiskBytes: UInt64

    package init(member: Stray, applied: LogIndex, capacity: MemberSize, spareDiskBytes: UInt64) {
        self.member = member
        self.applied = applied
        self.capacity = capacity
        self.spareDiskBytes = spareDiskBytes
    }

    package func encode(into buffer: inout ByteBuffer) {
        member.encode(into: &buffer)
        buffer.writeLittle(applied.rawValue)
        capacity.encode(into: &buffer)
        buffer.writeLittle(spareDiskBytes)
        buffer.writeHistories([member.history])
    }

    package init(from reader: inout WireReader) throws(WireError) {
        var members = [try Stray(from: &reader)]
        applied = try reader.index()
        capacity = try MemberSize(from: &reader)
        spareDiskBytes = try reader.integer()
        try reader.readHistories(of: &members, \.history)
        member = members[0]
    }
}

import NIOCore

/// A cluster's target number of voters, and whether the fleet or an operator chooses their nodes.
public struct Intent: Hashable, Sendable {
    /// The target number of voters, from 1 to ``Limits/members``.
    public var voters: Int
    /// Whether the fleet adds, moves and removes members automatically.
    ///
    /// A cluster that is not managed is *pinned*: its set of nodes changes only when an operator changes it.
    public var isManaged: Bool

    package init(voters: Int, isManaged: Bool) {
        self.voters = voters
        self.isManaged = isManaged
    }
}

extension Intent: WireCodable {
    public func encode(into buffer: inout ByteBuffer) {
        buffer.writeLittle(UInt8(clamping: voters))
        buffer.writeBool(isManaged)
    }

    public init(from reader: inout WireReader) throws(WireError) {
        self.init(voters: Int(try reader.integer(as: UInt8.self)), isManaged: try reader.bool())
        guard (1...Limits.members).contains(voters) else {
            throw WireError(.limit, "\(voters) wanted voters, a cluster has 1 to \(Limits.members)")
        }
    }
}

extension ClusterConfiguration {
    /// The number of voters after all promotable members are promoted and the move in progress has finished.
    package var intendedVoters: Int { members.count { $0.role != .nonVoter && $0.uid != move?.new } }

    /// How many voters the cluster should have.
    package var wantedVoters: Int { intent?.voters ?? intendedVoters }

    package var isManaged: Bool { intent?.isManaged ?? false }

    /// Whether the leader waits until two non-voters have caught up before it promotes either, so that the cluster does
    /// not stay at two voters while it grows from one voter. A cluster with two voters needs both for a majority, and
    /// so fails twice as often as a cluster with one voter.
    package var promotesInPairs: Bool { isManaged && wantedVoters >= 3 && seats == 1 }

    /// Makes the cluster pinned (unmanaged) at its current size. Does nothing below `FormatLevel.healing`, which cannot
    /// record this setting.
    package mutating func pin() {
        if formatLevel >= .healing { intent = Intent(voters: intendedVoters, isManaged: false) }
    }
}

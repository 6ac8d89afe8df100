import NIOCore

/// How many voters a cluster should have, and who chooses their nodes.
public struct Intent: Hashable, Sendable {
    /// The wanted number of voters.
    public var voters: Int
    /// Whether the fleet adds, moves and removes members by itself. Otherwise the cluster is *pinned*, and changes its nodes
    /// only on command.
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
    /// How many voters there are once all learners are promoted and the open move has ended.
    package var intendedVoters: Int { members.count { $0.role != .nonVoter && $0.uid != move?.new } }

    /// How many voters the cluster should have.
    package var wantedVoters: Int { intent?.voters ?? intendedVoters }

    package var isManaged: Bool { intent?.isManaged ?? false }

    /// Whether learners get their votes only once two have caught up. Two voters fail twice as often as one.
    package var promotesInPairs: Bool { isManaged && wantedVoters >= 3 && seats == 1 }

    /// Pins the cluster at its size, if its format level can record that.
    package mutating func pin() {
        if formatLevel >= .healing { intent = Intent(voters: intendedVoters, isManaged: false) }
    }
}

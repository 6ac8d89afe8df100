import FlotillaWire

/// Whether two nodes connect. Both come to the same result, each from the same two messages.
struct NodeAdmission {
    /// What one node has sent as its first frame.
    struct Side {
        var node: Hello.Node
        var roster: Roster
        var introduction: PeerMessage.Introduction
    }

    enum Decision: Equatable {
        /// They connect. A node without a fleet adopts that of the other.
        case connect
        case differentFleets(reason: String)
        /// One of the two stays out, since another disk is up under its name.
        case shutOut(Hello.Node)
    }

    let own: Side
    let other: Side

    var decision: Decision {
        if let reason = obstacleOfIdentities ?? Strangers(own: own, other: other).obstacle {
            return .differentFleets(reason: reason)
        }
        var known = own.roster
        known.merge(other.roster)
        guard !known.fleets.isEmpty else { return .connect }
        for (side, host) in [(own, other), (other, own)] where known.currentDisk(of: side.node.name)?.id != side.node.id
        {
            let isTaken = host.introduction.up.contains { $0 != side.node.id && known[$0]?.name == side.node.name }
            if isTaken { return .shutOut(side.node) }
        }
        return .connect
    }

    private var obstacleOfIdentities: String? {
        let (ours, theirs) = (own.roster.fleets, other.roster.fleets)
        let reasons = [own.introduction.reason, other.introduction.reason]
        guard ours.isDisjoint(with: theirs), !reasons.contains(.meeting) else { return nil }
        if let first = ours.min(), let second = theirs.min() {
            return "these have the identities \(first) and \(second)"
        }
        let areAcquainted = own.roster[other.node.id] != nil && other.roster[own.node.id] != nil
        return ours != theirs && reasons.contains(.dialledAnother) && !areAcquainted
            ? "a node of another name was dialled" : nil
    }
}

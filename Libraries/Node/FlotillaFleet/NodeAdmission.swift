import FlotillaWire

/// Whether two nodes connect. Both come to the same result, each from the same two messages.
package struct NodeAdmission {
    /// What one node has sent as its first frame.
    package struct Side {
        var node: Hello.Node
        var roster: Roster
        var introduction: PeerMessage.Introduction

        package init(node: Hello.Node, roster: Roster, introduction: PeerMessage.Introduction) {
            self.node = node
            self.roster = roster
            self.introduction = introduction
        }

        /// Whether this side is a founded fleet that has dialled an empty node under the name of one of its own nodes.
        fileprivate func claims(_ other: Side) -> Bool {
            introduction.reason == .dialled && other.roster.isUnused && !roster.fleets.isEmpty
                && roster.nodes.contains { $0.name == other.node.name && $0.mark != .forgotten }
        }
    }

    package enum Decision: Equatable {
        /// The nodes connect. A node without a fleet joins the other node's fleet.
        case connect
        case differentFleets(reason: String)
        /// The other node's fleet claims this node, but that node refuses the connection because it has release 0.4.
        case refusedClaim(reason: String)
        /// One of the two stays out, since another disk is up under its name.
        case shutOut(Hello.Node)
    }

    private let own: Side
    private let other: Side
    private let honoursClaims: Bool

    /// - Parameter features: those of the other node's hello.
    package init(own: Side, other: Side, features: UInt64) {
        self.own = own
        self.other = other
        honoursClaims = features & Hello.claimsFeature != 0
    }

    package var decision: Decision {
        let rosterMatch = RosterMatch(own: own, other: other)
        let isClaimed = honoursClaims && (own.claims(other) || other.claims(own))
        if let reason = obstacleOfIdentities ?? rosterMatch.obstacle(isClaimed: isClaimed) {
            return other.claims(own) && rosterMatch.obstacle(isClaimed: true) == nil
                ? .refusedClaim(reason: reason) : .differentFleets(reason: reason)
        }
        var known = own.roster
        known.merge(other.roster)
        let candidates = known.candidates
        for (side, host) in [(own, other), (other, own)] where candidates.contains(side.node.id) {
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

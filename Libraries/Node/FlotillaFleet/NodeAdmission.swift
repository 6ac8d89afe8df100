import FlotillaWire

/// Decides whether two nodes may connect. Both nodes evaluate the same two handshake messages, and so reach the same
/// decision.
package struct NodeAdmission {
    /// The information that one node sends at the start of a connection.
    package struct Side {
        var node: Hello.Node
        var roster: Roster
        var introduction: PeerMessage.Introduction

        package init(node: Hello.Node, roster: Roster, introduction: PeerMessage.Introduction) {
            self.node = node
            self.roster = roster
            self.introduction = introduction
        }

        /// Whether this node belongs to an established fleet and has connected to `other`, a node without data whose
        /// name is in that fleet's roster. The fleet then *claims* `other` as one of its nodes.
        fileprivate func claims(_ other: Side) -> Bool {
            introduction.reason == .dialled && other.roster.isUnused && !roster.fleets.isEmpty
                && roster.nodes.contains { $0.name == other.node.name && $0.mark != .forgotten }
        }
    }

    package enum Decision: Equatable {
        /// The nodes connect. A node without a fleet joins the other node's fleet.
        case connect
        case differentFleets(reason: String)
        /// The given node is rejected, because a node with the same name is already running on a different data
        /// directory.
        case shutOut(Hello.Node)
    }

    private let own: Side
    private let other: Side

    /// Creates the admission check for a connection between this node (`own`) and another node.
    package init(own: Side, other: Side) {
        self.own = own
        self.other = other
    }

    package var decision: Decision {
        let rosterMatch = RosterMatch(own: own, other: other)
        let isClaimed = own.claims(other) || other.claims(own)
        if let reason = obstacleOfIdentities ?? rosterMatch.obstacle(isClaimed: isClaimed) {
            return .differentFleets(reason: reason)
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

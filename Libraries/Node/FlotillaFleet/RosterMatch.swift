import FlotillaWire

extension NodeAdmission.Side {
    /// The rows of real nodes.
    fileprivate var nodes: [Roster.Node] { roster.nodes.filter { !$0.id.isStandIn } }

    /// Whether this side has no data and looks for a fleet. One with configured nodes belongs to those, and not to
    /// whoever dials it.
    fileprivate var wantsToJoin: Bool {
        roster.isUnused && (introduction.reason != .accepted || !introduction.hasPeers)
    }

    fileprivate var names: Set<NodeName> { Set(nodes.map(\.name)) }
    fileprivate var namesUp: Set<NodeName> { Set(introduction.up.compactMap { roster[$0]?.name }) }
}

/// Compares the rosters of two nodes to decide whether the nodes belong to the same fleet or may form a fleet. Nodes of
/// release 0.3 use only this check.
struct RosterMatch {
    let own: NodeAdmission.Side
    let other: NodeAdmission.Side

    /// Why the two must not connect; `nil` if they may.
    ///
    /// - Parameter isClaimed: whether one side is empty and belongs to the fleet of the other side.
    func obstacle(isClaimed: Bool) -> String? {
        guard !own.nodes.contains(where: { other.roster[$0.id] != nil }) else { return nil }
        guard own.roster.nodes.count + other.roster.nodes.count <= Limits.rosterNodes else {
            return "a fleet can have had \(Limits.rosterNodes) data directories at most"
        }
        if let name = own.namesUp.intersection(other.namesUp).min() { return "a node named \(name) is up in both" }
        let reason = max(own.introduction.reason.rawValue, other.introduction.reason.rawValue)
        if isClaimed || own.wantsToJoin || other.wantsToJoin
            || reason == PeerMessage.Introduction.Reason.meeting.rawValue
        {
            return nil
        }
        if let name = own.names.intersection(other.names).min() { return "each has a node named \(name)" }
        return reason == PeerMessage.Introduction.Reason.dialled.rawValue ? nil : "a node of another name was dialled"
    }
}

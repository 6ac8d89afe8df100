import FlotillaWire

extension NodeAdmission.Side {
    /// The roster's entries for real nodes, excluding placeholders.
    fileprivate var nodes: [Roster.Node] { roster.nodes.filter { !$0.id.isPlaceholder } }

    /// Whether this node has no data and may join the other node's fleet. A node with configured `peers` joins only
    /// through a connection that it has opened itself, and not through an incoming connection.
    fileprivate var wantsToJoin: Bool {
        roster.isUnused && (introduction.reason != .accepted || !introduction.hasPeers)
    }

    fileprivate var names: Set<NodeName> { Set(nodes.map(\.name)) }
    fileprivate var namesUp: Set<NodeName> { Set(introduction.up.compactMap { roster[$0]?.name }) }
}

/// Compares the rosters (lists of known nodes) of two nodes to decide whether the nodes belong to the same fleet or may
/// form a fleet.
struct RosterMatch {
    let own: NodeAdmission.Side
    let other: NodeAdmission.Side

    /// Returns the reason why the two nodes must not connect, or `nil` if they may connect.
    ///
    /// - Parameter isClaimed: Whether one node has no data and the other node's fleet lists a node with its name.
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

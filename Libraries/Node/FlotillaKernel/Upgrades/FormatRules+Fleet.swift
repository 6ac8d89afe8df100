import FlotillaStorage
import FlotillaWire

/// The rules by which the nodes of a fleet agree on a format level.
extension FormatRules {
    /// Returns the format level that a node is willing to adopt without an operator's approval.
    ///
    /// A node that was upgraded to a new release keeps its format level so that a rollback remains possible, unless
    /// `upgrade` is `all`. A new node offers the highest level, until it joins a fleet that offers less.
    static func levelToOffer(by node: NodeID, recovered: RecoveredNode, upgrade: MachineUpgrade) -> FormatLevel {
        if upgrade == .all || recovered.isFresh && recovered.roster == nil { return .highest }
        guard let roster = recovered.roster, let row = roster[node] else { return recovered.formatLevel }
        return max(row.offeredLevel, min(recovered.formatLevel, roster.approvedLevel))
    }

    /// Returns the level that a new node with manual upgrades still offers once it knows the nodes in `roster`.
    ///
    /// A new data directory does not make a new fleet. If the node kept its offer, the fleet would finish its upgrade
    /// as soon as all older data directories were replaced.
    static func levelToKeepOffering(by own: Roster.Node, in roster: Roster) -> FormatLevel {
        let reported = roster.nodes.filter { $0.zone != nil && $0.mark.mayHaveServers }
        return reported.reduce(own.offeredLevel) { min($0, $1.offeredLevel) }
    }

    /// The level that all nodes should have: the level that all nodes offer, or that an operator has approved.
    static func fleetLevel(of roster: Roster, hasUnmetPeers: Bool) -> FormatLevel {
        let nodes = roster.nodes.filter(\.mark.mayHaveServers)
        // A configured node that has never connected may run an earlier release, so don't exceed the highest level that
        // some node has already adopted.
        let limit = hasUnmetPeers ? nodes.map(\.level).max() ?? .original : FormatLevel.highest
        let offered = min(nodes.map(\.offeredLevel).min() ?? .original, limit)
        return min(max(offered, roster.approvedLevel), .highest)
    }

    /// The highest level that the nodes of all these members have adopted, and still offer unless it is approved. A new
    /// node may have adopted a higher level before it joined the fleet.
    static func commonLevel(of members: [Member], in roster: Roster) -> FormatLevel {
        let levels = members.map { member -> FormatLevel in
            guard let row = roster[member.nodeID] else { return .original }
            return row.zone == nil ? row.level : min(row.level, max(row.offeredLevel, roster.approvedLevel))
        }
        return min(levels.min() ?? .original, .highest)
    }
}

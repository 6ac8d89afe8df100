import FlotillaStorage
import FlotillaWire

/// Defines which features each format level permits for a cluster or a node, and when the level is upgraded.
///
/// Level 0, the format of releases 0.1 and 0.2, permits none of the features below. Each level includes the lower
/// levels. The level of a node is the level of its data directory. `Kernel+FormatLevels.swift` performs the upgrades.
struct FormatRules {
    private let level: FormatLevel

    @inline(__always)
    init(_ level: FormatLevel) { self.level = level }

    // MARK: Level 1, since release 0.3

    /// Whether the cluster's configuration can record the move of a member.
    var allowsMoves: Bool { level >= .moves }
    /// Whether the leader sets a mark in each command's log entry to record that the leader has successfully decoded
    /// the command.
    @inline(__always)
    var marksCheckedCommands: Bool { level >= .checkedCommands }
    /// Whether the entry that opens a session contains the session's lease.
    var storesSessionLeases: Bool { level >= .sessionLeases }

    // MARK: Level 2, since release 0.4

    /// The level that a node needs to host a member of a cluster that the fleet manages.
    static var levelForManagedClusters: FormatLevel { .healing }
    /// The format level that a node needs to take part in a census, which collects the cluster names for a new
    /// catalogue.
    static var levelForCensus: FormatLevel { .healing }

    /// Whether the cluster's configuration can record the intended size.
    var storesIntent: Bool { level >= Self.levelForManagedClusters }
    /// Whether a no-op entry can contain a lower bound for new revisions, lock tokens and job IDs.
    var storesNumberFloor: Bool { level >= .healing }
    /// Whether the creation of a cluster may rely on the roster for the state machine versions that an unreachable node
    /// supports.
    var usesAnnouncedVersions: Bool { level >= .healing }
    /// Whether the node can take part in a census, which collects the cluster names for a new catalogue.
    var allowsCensus: Bool { level >= Self.levelForCensus }

    // MARK: Level 3, since release 0.5

    /// Whether the cluster's configuration, or the node's record of a deletion, can contain a history ID, which
    /// distinguishes copies of a cluster that have diverged through `server shrink`.
    var storesHistories: Bool { level >= .histories }

    // MARK: Level 4, since release 0.7

    /// Whether members decode new commands by `DecodingRules.current`.
    @inline(__always)
    var decodesByCurrentRules: Bool { level >= .conformingDecoder }

    // MARK: Upgrades

    /// Whether this release supports the level.
    var isSupported: Bool { level <= .highest }
    /// Whether this release supports a higher level.
    var isUpgradable: Bool { level < .highest }

    /// Whether the level must rise to reach `target`.
    func needsUpgrade(to target: FormatLevel) -> Bool { level < target }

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

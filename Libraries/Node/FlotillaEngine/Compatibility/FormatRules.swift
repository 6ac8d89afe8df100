import FlotillaStorage
import FlotillaWire

/// Defines which features each format level permits for a cluster or a node, and when the level is upgraded.
///
/// Level 0, the format of releases 0.1 and 0.2, permits none of the features below. Each level includes the lower
/// levels. The level of a node is the level of its data directory. The kernel performs the upgrades.
package struct FormatRules {
    private let level: FormatLevel

    @inline(__always)
    package init(_ level: FormatLevel) { self.level = level }

    // MARK: Level 1, since release 0.3

    /// Whether the cluster's configuration can record the move of a member.
    package var allowsMoves: Bool { level >= .moves }
    /// Whether the leader sets a mark in each command's log entry to record that the leader has successfully decoded
    /// the command.
    @inline(__always)
    package var marksCheckedCommands: Bool { level >= .checkedCommands }
    /// Whether the entry that opens a session contains the session's lease.
    package var storesSessionLeases: Bool { level >= .sessionLeases }

    // MARK: Level 2, since release 0.4

    /// The level that a node needs to host a member of a cluster that the fleet manages.
    package static var levelForManagedClusters: FormatLevel { .healing }
    /// The format level that a node needs to take part in a census, which collects the cluster names for a new
    /// catalogue.
    package static var levelForCensus: FormatLevel { .healing }

    /// Whether the cluster's configuration can record the intended size.
    package var storesIntent: Bool { level >= Self.levelForManagedClusters }
    /// Whether a no-op entry can contain a lower bound for new revisions, lock tokens and job IDs.
    package var storesNumberFloor: Bool { level >= .healing }
    /// Whether the creation of a cluster may rely on the roster for the state machine versions that an unreachable node
    /// supports.
    package var usesAnnouncedVersions: Bool { level >= .healing }
    /// Whether the node can take part in a census, which collects the cluster names for a new catalogue.
    package var allowsCensus: Bool { level >= Self.levelForCensus }

    // MARK: Level 3, since release 0.5

    /// Whether the cluster's configuration, or the node's record of a deletion, can contain a history ID, which
    /// distinguishes copies of a cluster that have diverged through `server shrink`.
    package var storesHistories: Bool { level >= .histories }

    // MARK: Level 4, since release 0.7

    /// Whether members decode new commands by `DecodingRules.current`.
    @inline(__always)
    package var decodesByCurrentRules: Bool { level >= .conformingDecoder }

    // MARK: Upgrades

    /// Whether this release supports the level.
    package var isSupported: Bool { level <= .highest }
    /// Whether this release supports a higher level.
    package var isUpgradable: Bool { level < .highest }

    /// Whether the level must rise to reach `target`.
    package func needsUpgrade(to target: FormatLevel) -> Bool { level < target }
}

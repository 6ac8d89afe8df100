import FlotillaConsensus
import FlotillaFleet
import FlotillaStorage
import FlotillaWire

/// Upgrades the format levels of this node and its clusters. `FormatRules` defines what each level permits.
///
/// 1. Each node offers a level in its row of the roster.
/// 2. Once all nodes offer the level, or an operator has approved it, each node writes the level to its data directory,
///    which earlier releases then refuse to open. The node then publishes the level in its roster row.
/// 3. Once the nodes of all its members have published the level, a leader upgrades its cluster with a configuration
///    entry.
extension Kernel {
    /// The format level to which all nodes of the fleet should upgrade.
    var fleetLevel: FormatLevel {
        // An empty node may be about to meet its fleet, whose manual upgrade may be unfinished.
        let awaitsFleet = configuration.machineUpgrade != .all && obstacleToFounding != nil
        return FormatRules.fleetLevel(of: roster, hasUnmetPeers: !unmetPeers.isEmpty || awaitsFleet)
    }

    // MARK: This node

    /// Withdraws the offer of a new data directory if upgrades are manual and the fleet offers less. Called when this
    /// node learns about other nodes.
    func lowerOfferedLevel() {
        guard configuration.machineUpgrade != .all, !ownRow.isUsed else { return }
        let level = FormatRules.levelToKeepOffering(by: ownRow, in: roster)
        updateOwnRow { $0.offeredLevel = level }
    }

    func markDirectoryIfDue() {
        let format = FormatRules(ownRow.level)
        guard format.isUpgradable, !rosterBook.isMarking, !rosterBook.isOutOfSpace, !isForgotten else { return }
        let level = fleetLevel
        guard format.needsUpgrade(to: level) else { return }
        rosterBook.isMarking = true
        engine.startJob(.markDirectory(level)) { [unowned self] in directoryMarked(level, $0) }
    }

    /// Handles the result of the job that writes a new format level to the data directory. On success, publishes the
    /// level in the roster.
    func directoryMarked(_ level: FormatLevel, _ result: Result<StorageOutcome.Value, StorageError>) {
        rosterBook.isMarking = false
        if case .success = result {
            updateOwnRow { $0.level = level }
            log(.formatLevelTaken(level))
        }
        rosterJobEnded(result)
    }

    /// Handles an operator's approval of a format level. Responds once the approval is saved and this node has adopted
    /// the level.
    func approve(_ level: FormatLevel, _ ticket: RequestTicket) {
        guard FormatRules(level).isSupported else {
            let reason = "node \(identity.name) knows format levels up to \(FormatLevel.highest), and not \(level)"
            return engine.respond(.error(FlotillaError(.invalidArgument, reason)), to: ticket)
        }
        rosterBook.approve(level)
        respondOnceRosterIsSaved(to: ticket, wantsRoster: true, level: level)
    }

    // MARK: Clusters

    /// Upgrades the cluster of the leader `server` to the highest format level that all of its members' nodes have
    /// adopted. Called once a second.
    func raiseFormatLevel(of server: HostedServer) {
        let format = FormatRules(server.core.configuration.formatLevel)
        guard format.isUpgradable, server.core.membershipRefusal == nil else { return }
        let level = FormatRules.commonLevel(of: server.core.configuration.members, in: roster)
        guard format.needsUpgrade(to: level) else { return }
        let history =
            FormatRules(level).storesHistories && History(of: server.core).needsIdentity
            ? HistoryID(using: &random) : nil
        // Ignore a failure, because the next call retries. The change is rejected while a member is being moved.
        _ = try? change(.raiseLevel(level), by: server) { $0.history = $0.history ?? history }
    }
}

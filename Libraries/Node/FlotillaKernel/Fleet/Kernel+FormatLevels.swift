import FlotillaConsensus
import FlotillaFleet
import FlotillaStorage
import FlotillaWire

/// Raises the format levels of this node and its clusters. `FormatRules` says what each level permits.
///
/// 1. Each node offers a level in its row of the roster.
/// 2. Once all nodes offer it, or an operator has approved it, a node marks its data directory. Earlier releases refuse the
///    directory from then on. Then the node's row shows the level.
/// 3. Once the rows of all its members show it, a leader raises the level of its cluster by a configuration.
extension Kernel {
    /// The level that all nodes should have.
    var fleetLevel: FormatLevel { FormatRules.fleetLevel(of: roster, hasUnmetPeers: !unmetPeers.isEmpty) }

    // MARK: This node

    func markDirectoryIfDue() {
        let format = FormatRules(ownRow.level)
        guard format.isUpgradable, !rosterBook.isMarking, !rosterBook.isOutOfSpace, !isForgotten else { return }
        let level = fleetLevel
        guard format.needsUpgrade(to: level) else { return }
        rosterBook.isMarking = true
        start(.markDirectory(level), of: .none, .directoryMark(level))
    }

    /// Called when a job has marked the data directory, or could not.
    func directoryMarked(_ level: FormatLevel, _ result: Result<StorageOutcome.Value, StorageError>) {
        rosterBook.isMarking = false
        if case .success = result {
            updateOwnRow { $0.level = level }
            output.events.append(.formatLevelTaken(level))
        }
        rosterJobEnded(result)
    }

    /// An operator has finished an upgrade.
    func approve(_ level: FormatLevel, _ ticket: RequestTicket) {
        guard FormatRules(level).isSupported else {
            let reason = "node \(identity.name) knows format levels up to \(FormatLevel.highest), and not \(level)"
            return respond(.error(FlotillaError(.invalidArgument, reason)), to: ticket)
        }
        rosterBook.approve(level)
        respondOnceRosterIsSaved(to: ticket, wantsRoster: true, level: level)
    }

    // MARK: Clusters

    /// Raises the level of a leader's cluster as far as the nodes of its members allow. Called once a second.
    func raiseFormatLevel(of server: HostedServer) {
        let format = FormatRules(server.core.configuration.formatLevel)
        guard server.core.membershipRefusal == nil, format.isUpgradable else { return }
        let level = FormatRules.commonLevel(of: server.core.configuration.members, in: roster)
        guard format.needsUpgrade(to: level) else { return }
        let history =
            FormatRules(level).storesHistories && History(of: server.core).needsIdentity
            ? HistoryID(using: &random) : nil
        // The change is refused while a move is open. The next call tries again.
        _ = try? change(.raiseLevel(level), by: server) { $0.history = $0.history ?? history }
    }
}

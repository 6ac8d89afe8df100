import FlotillaConsensus
import FlotillaFleet
import FlotillaStorage
import FlotillaWire

/// Format levels: when entries and snapshots may have contents that earlier releases don't know.
///
/// 1. Each node offers a level in its row of the roster.
/// 2. Once all nodes offer it, or an operator has approved it, a node marks its data directory. Earlier releases refuse the
///    directory from then on. Then the node's row shows the level.
/// 3. Once the rows of all its members show it, a leader raises the level of its cluster by a configuration.
extension Kernel {
    /// The level that this node takes on without an operator. One that was upgraded must be able to go back, unless its
    /// settings say that an upgrade ends with the last node. A new node has no earlier release to go back to.
    func levelToOffer(_ recovered: RecoveredNode) -> FormatLevel {
        if configuration.machineUpgrade == .all || recovered.isFresh && recovered.roster == nil { return .highest }
        return max(recovered.formatLevel, recovered.roster?[identity.id]?.offeredLevel ?? .original)
    }

    /// The level that all nodes should have.
    var fleetLevel: FormatLevel {
        let nodes = roster.nodes.filter(\.mark.mayHaveServers)
        // A node that was never met may have an earlier release. That was ruled out if some node has the level already.
        let limit = unmetPeers.isEmpty ? FormatLevel.highest : nodes.map(\.level).max() ?? .original
        let offered = min(nodes.map(\.offeredLevel).min() ?? .original, limit)
        return min(max(offered, roster.approvedLevel), .highest)
    }

    /// The highest level that all these members' nodes have.
    func commonLevel(of members: [Member]) -> FormatLevel {
        min(members.map { roster[$0.nodeID]?.level ?? .original }.min() ?? .original, .highest)
    }

    // MARK: This node

    func markDirectoryIfDue() {
        guard ownRow.level < .highest, !rosterBook.isMarking, !rosterBook.isOutOfSpace, !isForgotten else { return }
        let level = fleetLevel
        guard level > ownRow.level else { return }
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
        guard level <= .highest else {
            let reason = "node \(identity.name) knows format levels up to \(FormatLevel.highest), and not \(level)"
            return respond(.error(FlotillaError(.invalidArgument, reason)), to: ticket)
        }
        rosterBook.approve(level)
        respondOnceRosterIsSaved(to: ticket, wantsRoster: true, level: level)
    }

    // MARK: Clusters

    /// Raises the level of a leader's cluster as far as the nodes of its members allow. Called once a second.
    func raiseFormatLevel(of server: HostedServer) {
        guard server.core.membershipRefusal == nil, server.core.configuration.formatLevel < .highest else { return }
        let level = commonLevel(of: server.core.configuration.members)
        guard level > server.core.configuration.formatLevel else { return }
        let history = level >= .histories && History(of: server.core).needsIdentity ? HistoryID(using: &random) : nil
        // The change is refused while a move is open. The next call tries again.
        _ = try? change(.raiseLevel(level), by: server) { $0.history = $0.history ?? history }
    }
}

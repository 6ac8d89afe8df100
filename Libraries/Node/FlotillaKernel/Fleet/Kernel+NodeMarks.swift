import FlotillaConsensus
import FlotillaFleet
import FlotillaWire

/// What the marks of the roster mean for this node: it is leaving, empty or forgotten.
extension Kernel {
    /// An operator sets the mark of a node.
    ///
    /// - Parameter count: that of a mark which was set at another node; 0 to replace the one that is known here.
    func markNode(_ id: NodeID, _ mark: NodeMark, count: UInt64, _ ticket: RequestTicket) {
        guard var row = roster[id] else {
            return respond(
                .error(FlotillaError(.invalidArgument, "node \(identity.name) knows no node \(id)")), to: ticket)
        }
        if let refusal = refusal(of: mark, for: row, isNew: count == 0) { return respond(.error(refusal), to: ticket) }
        if count > 0 {
            (row.mark, row.markCount) = (mark, count)
            updateRoster(with: row)
        } else if (row.mark, mark) != (.empty, .leaving) {
            setMark(mark, of: row)
        }
        respondOnceRosterIsSaved(to: ticket, wantsRoster: true)
    }

    private func refusal(of mark: NodeMark, for row: Roster.Node, isNew: Bool) -> FlotillaError? {
        guard mark <= .empty else { return FlotillaError(.invalidArgument, "this request sets no mark '\(mark)'") }
        guard isNew else { return nil }
        guard row.mark <= .empty else { return FlotillaError(.refused, "node \(row.name) (\(row.id)) is \(row.mark)") }
        if mark > row.mark, isCandidate(row.id) { return Eligibility.Obstacle.candidate.error(on: row.name) }
        guard mark == .empty else { return nil }
        guard row.id == identity.id else {
            return FlotillaError(.invalidArgument, "only node \(row.name) itself can say that it is empty")
        }
        guard row.mark != .active else {
            return FlotillaError(.refused, "node \(row.name) is not leaving: its decommission was cancelled")
        }
        let count = servers.runningCount + stopped.servers.count + lost.values.count { !$0.isCatalogue }
        guard count == 0 else { return FlotillaError(.refused, "node \(row.name) still has members: \(count)") }
        if let server = catalogueServer, !server.core.isRemoved, server.core.configuration.isVoter(server.uid),
            knownLeader(of: server) != nil,
            peers.contains(where: { $0.isUp && $0.linkFeatures.canHostCatalogue && self.mark(of: $0.id) == .active })
        {
            return FlotillaError(.busy, "node \(row.name) is still transferring its copy of the catalogue of names")
        }
        // A power failure would bring back a server whose deletion is not on disk.
        guard disk.settled < disk.submitted || !output.records.isEmpty else { return nil }
        return FlotillaError(.busy, "node \(row.name) is still recording that its members are deleted")
    }

    /// Deletes the servers that were removed from their clusters, if this node is leaving. Called once a second.
    func deleteRemovedServersIfLeaving() {
        guard ownRow.mark == .leaving else { return }
        for server in hostedServers where server.core.isRemoved && !hasUncancellableJob(server) { delete(server) }
    }

    // MARK: A forgotten node

    /// The answer of a forgotten node to every hello.
    var refusalWhenForgotten: FlotillaError {
        FlotillaError(
            .refused,
            """
            node \(identity.name) was removed from the fleet (flotilla node forget), so it serves no requests: start \
            it with an empty data directory
            """)
    }

    /// Called when this node learns that it is forgotten. Its members may have been left behind, and could elect leaders
    /// with those on other forgotten nodes. Nothing is deleted.
    func stopServing() {
        isForgotten = true
        output.events.append(.forgottenByFleet)
        for peer in peers { if let link = peer.link { drop(link, of: peer, reason: "this node is forgotten") } }
        for link in links.all where link.isFromClient { refuseConnection(link, refusalWhenForgotten, sendsError: true) }
    }

    /// Stops the servers of a forgotten node. One that is busy with its files is stopped by a later call.
    func stopServersIfForgotten() {
        guard isForgotten else { return }
        for name in servers.runningNames { _ = stopServer(of: name) }
    }
}

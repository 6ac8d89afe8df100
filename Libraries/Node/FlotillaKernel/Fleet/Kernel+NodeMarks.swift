import FlotillaConsensus
import FlotillaFleet
import FlotillaStorage
import FlotillaWire

/// Handles the administrative states (marks) that the roster records for nodes, such as `leaving`, `empty` and
/// `forgotten`.
extension Kernel {
    /// Handles an operator's request to set the administrative state (mark) of a node. Responds once the roster is
    /// saved.
    ///
    /// - Parameter count: if the client has already set this mark through another node, the mark's change counter on
    ///   that node. With 0, the request makes a new change that supersedes the mark in this node's roster.
    func markNode(_ id: NodeID, _ mark: NodeMark, count: UInt64, _ ticket: RequestTicket) {
        guard var row = roster[id] else {
            return engine.respond(
                .error(FlotillaError(.invalidArgument, "node \(identity.name) knows no node \(id)")), to: ticket)
        }
        if let refusal = refusal(of: mark, for: row, isNew: count == 0) {
            return engine.respond(.error(refusal), to: ticket)
        }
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
        if let server = restoredServers.first {
            return FlotillaError(.refused, "\(server.creation.id) \(stateOfRestore(server)), and can't be moved")
        }
        let count = servers.runningCount + servers.stopped.count + servers.lost.count { !$0.isCatalogue }
        guard count == 0 else { return FlotillaError(.refused, "node \(row.name) still has members: \(count)") }
        if let server = catalogueServer, !server.core.isRemoved, server.core.configuration.isVoter(server.uid),
            engine.knownLeader(of: server) != nil,
            peers.contains(where: { $0.isUp && self.mark(of: $0.id) == .active })
        {
            return FlotillaError(.busy, "node \(row.name) is still transferring its copy of the catalogue of names")
        }
        // The node is not empty until all write-ahead log records are durable, because a power failure would otherwise
        // bring back a deleted member.
        guard engine.disk.settled < engine.disk.submitted || !engine.output.records.isEmpty else { return nil }
        return FlotillaError(.busy, "node \(row.name) is still recording that its members are deleted")
    }

    /// Deletes the local members that were removed from their clusters, if this node is being decommissioned. Called
    /// once a second.
    func deleteRemovedServersIfLeaving() {
        guard ownRow.mark == .leaving else { return }
        for server in hostedServers where server.core.isRemoved && !engine.hasUncancellableJob(server) {
            delete(server)
        }
    }

    // MARK: A forgotten node

    /// The error with which this node rejects every connection after it was removed from the fleet with `node forget`.
    var refusalWhenForgotten: FlotillaError {
        FlotillaError(
            .refused,
            """
            node \(identity.name) was removed from the fleet (flotilla node forget), so it serves no requests: start \
            it with an empty data directory
            """)
    }

    /// Disconnects all peers and clients, without deleting any data. Called when this node learns that it was removed
    /// with `node forget`. Its members may have been excluded by a shrink, and could otherwise elect leaders together
    /// with members on other removed nodes.
    func stopServing() {
        isForgotten = true
        log(.forgottenByFleet)
        for peer in peers { if let link = peer.link { engine.drop(link, of: peer, reason: "this node is forgotten") } }
        for link in engine.links.all where link.isFromClient {
            engine.refuseConnection(link, refusalWhenForgotten, sendsError: true)
        }
    }

    /// Stops all members if this node was removed with `node forget`. A member that is busy with a storage job is
    /// stopped by a later call.
    func stopServersIfForgotten() {
        guard isForgotten else { return }
        for name in servers.runningNames { _ = stopServer(of: name) }
    }
}

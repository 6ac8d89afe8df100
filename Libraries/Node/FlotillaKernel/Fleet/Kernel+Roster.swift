import FlotillaFleet
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// The roster: the table of the fleet's nodes. Each node keeps a copy in the file `fleet`, and passes every change on to all
/// nodes that it is connected with. Commands and queries never read it.
extension Kernel {
    /// This node's copy.
    package var roster: Roster { rosterBook.roster }

    /// This node's row. It is missing only if the roster was full before this node's first start.
    var ownRow: Roster.Node { roster[identity.id] ?? Roster.Node(identity) }

    /// The mark of a node; `active` for one that the roster does not have.
    func mark(of node: NodeID?) -> NodeMark { node.flatMap { roster[$0]?.mark } ?? .active }

    // MARK: At the start

    /// Completes the saved roster with what the write-ahead log knows. So a node that is upgraded has a roster at once.
    func recoverRoster(of recovered: RecoveredNode) {
        var own = Roster.Node(identity)
        own.zone = configuration.zone
        own.isUsed = !recovered.servers.isEmpty || !recovered.lost.isEmpty || !recovered.tombstones.isEmpty
        own.level = recovered.formatLevel
        own.versions = AnnouncedVersions(registry.names.map { ($0, registry.versions(of: $0)?.upperBound ?? 0) })
        own.offeredLevel = FormatRules.levelToOffer(
            by: identity.id, recovered: recovered, upgrade: configuration.machineUpgrade)
        _ = rosterBook.merge(own)
        for peer in recovered.peers where peer.nodeID != identity.id {
            var row = Roster.Node(id: peer.nodeID, name: peer.name, address: peer.address)
            if peer.isForgotten { row.mark = .forgotten }
            _ = rosterBook.merge(row)
        }
        for peer in recovered.peers where peer.nodeID != identity.id && mark(of: peer.nodeID) != .forgotten {
            restorePeer(peer)
        }
        for row in roster.nodes { addPeer(for: row) }
        if ownRow.mark == .forgotten { stopServing() }
    }

    // MARK: Changes

    /// Merges a row into the roster, and acts on what has changed.
    func updateRoster(with row: Roster.Node) {
        let before = mark(of: row.id)
        guard let changed = rosterBook.merge(row) else { return }
        addPeer(for: changed)
        guard changed.mark != before, !changed.id.isStandIn else { return }
        output.events.append(.nodeMarked(changed.name, changed.id, changed.mark))
        switch (changed.mark, changed.id == identity.id) {
        case (.forgotten, true): stopServing()
        case (.forgotten, false): forget(changed)
        case (.replaced, true) where founding.clearsReplacedMark: setMark(.active, of: changed)
        default: break
        }
    }

    /// Replaces the mark of a node.
    func setMark(_ mark: NodeMark, of node: Roster.Node) {
        guard node.mark != mark else { return }
        var row = node
        (row.mark, row.markCount) = (mark, min(node.markCount + 1, Limits.position))
        updateRoster(with: row)
    }

    /// Changes what this node says about itself.
    func updateOwnRow(_ change: (inout Roster.Node) -> Void) {
        var row = ownRow
        change(&row)
        updateRoster(with: row)
    }

    /// Adds the node of a member, unless the roster has it.
    func noteNode(of member: Member) {
        guard roster[member.nodeID] == nil else { return }
        var row = Roster.Node(id: member.nodeID, name: member.id.node, address: member.address)
        row.isUsed = true
        if member.nodeID.isStandIn { row.mark = .replaced }
        updateRoster(with: row)
    }

    /// All nodes of a roster connect.
    private func addPeer(for row: Roster.Node) {
        guard row.mark != .forgotten, row.name != identity.name else { return }
        _ = findOrAddPeer(row.id, named: row.name, at: row.address)
    }

    // MARK: Other nodes

    /// Takes rows from another node.
    func receive(_ update: PeerMessage.RosterUpdate, from peer: Peer) {
        // Two empty nodes may have connected, and then adopted different fleets.
        if let fleet = peer.id.flatMap({ update.roster[$0]?.facts.fleet }), founding.isForeign(fleet) {
            if let link = peer.link { drop(link, of: peer, reason: "it has joined another fleet") }
            return
        }
        peer.willingness = update.willingness
        merge(update.roster)
    }

    /// Merges another node's rows. Of this node's own row only the mark counts, and what a crash has kept it from saving.
    func merge(_ other: Roster) {
        if let fleet = other[identity.id]?.facts.fleet ?? other.fleets.min() {
            if founding.mayAdoptFleet, ownRow.facts.promised == .zero { readiness.block("it has just joined a fleet") }
            adopt(fleet)
        }
        if let told = other[identity.id] {
            updateOwnRow { $0.facts.merge(told.facts) }
            updateOwnRow { ($0.mark, $0.markCount) = (told.mark, told.markCount) }
        }
        // The marks of a node that has just said this may be those of another history.
        guard !isForgotten else { return }
        for row in other.nodes where row.id != identity.id { updateRoster(with: row) }
        rosterBook.approve(other.approvedLevel)
    }

    /// Takes the identity of a fleet, unless this node has one. It is saved together with that fleet's rows.
    func adopt(_ fleet: FleetID) {
        guard founding.mayAdoptFleet else { return }
        updateOwnRow { $0.facts.fleet = fleet }
        output.healing.append(.fleetAdopted(fleet))
    }

    /// Sends rows to a node that keeps a roster.
    func send(_ rows: Roster, to peer: Peer) {
        guard peer.features.keepsRoster else { return }
        send(.roster(PeerMessage.RosterUpdate(roster: rows, willingness: willingness)), to: peer)
    }

    /// Ends a turn in which the roster has changed: tells the other nodes, and saves it.
    func publishRoster() {
        raiseGenerationIfDue()
        guard let news = rosterBook.drainNews() else { return }
        for peer in peers { send(news, to: peer) }
        noteEmptySuccessors()
        dropCandidates()
        updatePlanner()
        updateReport()
        saveRoster()
        retryWaitingStarts()
    }

    // MARK: Saving

    /// Starts the jobs that save the roster and mark the data directory, where that is due.
    private func saveRoster() {
        markDirectoryIfDue()
        if let roster = rosterBook.beginSave() { start(.noteRoster(roster), of: .none, .roster) }
    }

    /// Called when a job has saved the roster, or could not.
    func rosterSaved(_ result: Result<StorageOutcome.Value, StorageError>) {
        rosterBook.saveEnded((try? result.get()) != nil)
        rosterJobEnded(result)
        answerCensus()
    }

    /// Answers the requests that a job has satisfied or failed, and starts the next job.
    func rosterJobEnded(_ result: Result<StorageOutcome.Value, StorageError>) {
        if case .failure(let error) = result {
            guard error.cause?.isOutOfSpace == true else { return endNode(because: error) }
            rosterBook.isOutOfSpace = true
            let reason =
                """
                node \(identity.name) has told the other nodes, but has no disk space to store the change: \
                \(error.message)
                """
            respond(.error(FlotillaError(.outcomeUnknown, reason)), to: rosterBook.waiters.drain())
        }
        answerRosterWaiters()
        saveRoster()
    }

    /// Answers a request once the roster is on disk as it is now.
    func respondOnceRosterIsSaved(to ticket: RequestTicket, wantsRoster: Bool, level: FormatLevel = .original) {
        let awaited = RosterBook.Awaited(wantsRoster: wantsRoster, level: level, version: rosterBook.version)
        wait(ticket, for: awaited, in: &rosterBook.waiters)
        answerRosterWaiters()
    }

    private func answerRosterWaiters() {
        for (ticket, awaited) in rosterBook.removeSatisfied(level: ownRow.level) {
            respond(awaited.wantsRoster ? .fleet(.roster(roster)) : .done, to: ticket)
        }
    }

    /// Called once a second. Repeats a write that has found the disk full.
    func checkRoster() {
        rosterBook.isOutOfSpace = false
        saveRoster()
    }
}

extension Roster.Node {
    /// The row of a node as its hello shows it.
    init(_ node: Hello.Node) {
        self.init(id: node.id, name: node.name, address: node.address, incarnation: node.incarnation)
    }
}

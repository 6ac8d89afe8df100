import FlotillaFleet
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// Maintains the roster, which is the table of the fleet's nodes. Each node stores a copy in the file `fleet`, and
/// forwards every change to all connected nodes. Commands and queries never read the roster.
extension Kernel {
    /// This node's copy of the roster, which is the table of the fleet's nodes.
    package var roster: Roster { rosterBook.roster }

    /// This node's row in the roster. Falls back to a default row, which happens only if the roster was full before
    /// this node first started.
    var ownRow: Roster.Node { roster[identity.id] ?? Roster.Node(identity) }

    /// Returns the administrative state of a node, or `active` if the node is not in the roster.
    func mark(of node: NodeID?) -> NodeMark { node.flatMap { roster[$0]?.mark } ?? .active }

    // MARK: Recovery

    /// Adds this node and the peers recorded in the write-ahead log to the saved roster. A node that was upgraded from
    /// a release without a roster therefore has a roster immediately.
    func recoverRoster(of recovered: RecoveredNode) {
        var own = Roster.Node(identity)
        own.zone = configuration.zone
        own.isUsed = !recovered.servers.isEmpty || !recovered.lost.isEmpty || !recovered.tombstones.isEmpty
        own.level = recovered.formatLevel
        own.versions = AnnouncedVersions(
            engine.registry.names.map { ($0, engine.registry.versions(of: $0)?.upperBound ?? 0) })
        own.offeredLevel = FormatRules.levelToOffer(
            by: identity.id, recovered: recovered, upgrade: configuration.machineUpgrade)
        _ = rosterBook.merge(own)
        for peer in recovered.peers where peer.nodeID != identity.id {
            var row = Roster.Node(id: peer.nodeID, name: peer.name, address: peer.address)
            if peer.isForgotten { row.mark = .forgotten }
            _ = rosterBook.merge(row)
        }
        for peer in recovered.peers where peer.nodeID != identity.id && mark(of: peer.nodeID) != .forgotten {
            engine.restorePeer(peer)
        }
        for row in roster.nodes { addPeer(for: row) }
        if ownRow.mark == .forgotten { stopServing() }
    }

    // MARK: Changes

    /// Merges a node's row into the roster, adds a peer for a new node, and reacts to a change of the node's
    /// administrative state.
    func updateRoster(with row: Roster.Node) {
        let before = mark(of: row.id)
        guard let changed = rosterBook.merge(row) else { return }
        addPeer(for: changed)
        guard changed.mark != before, !changed.id.isPlaceholder else { return }
        log(.nodeMarked(changed.name, changed.id, changed.mark))
        switch (changed.mark, changed.id == identity.id) {
        case (.forgotten, true): stopServing()
        case (.forgotten, false): forget(changed)
        case (.replaced, true) where founding.clearsReplacedMark: setMark(.active, of: changed)
        default: break
        }
    }

    /// Sets the administrative state of `node` in the roster, and increments its change count so that the new state
    /// wins when rosters are merged.
    func setMark(_ mark: NodeMark, of node: Roster.Node) {
        guard node.mark != mark else { return }
        var row = node
        (row.mark, row.markCount) = (mark, min(node.markCount + 1, Limits.position))
        updateRoster(with: row)
    }

    /// Applies `change` to this node's own row in the roster.
    func updateOwnRow(_ change: (inout Roster.Node) -> Void) {
        var row = ownRow
        change(&row)
        updateRoster(with: row)
    }

    /// Adds the node that hosts `member` to the roster, unless the roster already contains that node.
    func noteNode(of member: Member) {
        guard roster[member.nodeID] == nil else { return }
        var row = Roster.Node(id: member.nodeID, name: member.id.node, address: member.address)
        row.isUsed = true
        if member.nodeID.isPlaceholder { row.mark = .replaced }
        updateRoster(with: row)
    }

    /// Adds a peer for a roster row, so that this node connects to every node in the roster. Skips forgotten nodes and
    /// rows with this node's name.
    private func addPeer(for row: Roster.Node) {
        guard row.mark != .forgotten, row.name != identity.name else { return }
        _ = engine.findOrAddPeer(row.id, named: row.name, at: row.address)
    }

    // MARK: Other nodes

    /// Merges a roster update from `peer`, or disconnects the peer if it belongs to another fleet.
    func receive(_ update: PeerMessage.RosterUpdate, from peer: Peer) {
        // Two empty nodes may have connected to each other and later joined different fleets, so check the fleet ID
        // again.
        if let fleet = peer.id.flatMap({ update.roster[$0]?.facts.fleet }), founding.isForeign(fleet) {
            if let link = peer.link { engine.drop(link, of: peer, reason: "it has joined another fleet") }
            return
        }
        engine.note(update.willingness, of: peer)
        merge(update.roster)
    }

    /// Merges another node's roster into this node's roster. From the row that describes this node, only the
    /// administrative state (mark) and the `facts`, such as the fleet ID, are merged. The `facts` may contain changes
    /// that this node sent to others but could not save before a crash.
    func merge(_ other: Roster) {
        if let fleet = other[identity.id]?.facts.fleet ?? other.fleets.min() {
            if founding.mayAdoptFleet, ownRow.facts.promised == .zero { readiness.block("it has just joined a fleet") }
            adopt(fleet)
        }
        if let told = other[identity.id] {
            updateOwnRow { $0.facts.merge(told.facts) }
            updateOwnRow { ($0.mark, $0.markCount) = (told.mark, told.markCount) }
        }
        // If the other roster says that this node was removed with `node forget`, ignore the roster's remaining rows.
        // The fleet may have split, and the rows would then describe the other part.
        guard !isForgotten else { return }
        for row in other.nodes where row.id != identity.id { updateRoster(with: row) }
        rosterBook.approve(other.approvedLevel)
        lowerOfferedLevel()
    }

    /// Adopts `fleet` as this node's fleet ID, unless the node already has a fleet ID. The ID is saved in the same
    /// write as that fleet's roster rows.
    func adopt(_ fleet: FleetID) {
        guard founding.mayAdoptFleet else { return }
        updateOwnRow { $0.facts.fleet = fleet }
        log(.fleetAdopted(fleet))
    }

    /// Sends roster rows to `peer`.
    func send(_ rows: Roster, to peer: Peer) {
        engine.send(.roster(PeerMessage.RosterUpdate(roster: rows, willingness: willingness)), to: peer)
    }

    /// Sends the roster's changes to the other nodes, updates the state that depends on the roster, and saves the
    /// roster. Called at the end of an event loop turn in which the roster has changed.
    func publishRoster() {
        raiseGenerationIfDue()
        noteEmptySuccessors()
        guard let news = rosterBook.drainNews() else { return }
        for peer in peers { send(news, to: peer) }
        dropCandidates()
        updatePlanner()
        updateReport()
        saveRoster()
        retryWaitingStarts()
    }

    // MARK: Saving

    /// Starts background jobs to save the roster and to write a new format level to the data directory, if either is
    /// needed.
    private func saveRoster() {
        markDirectoryIfDue()
        if let roster = rosterBook.beginSave() {
            engine.startJob(.noteRoster(roster)) { [unowned self] in rosterSaved($0) }
        }
    }

    /// Handles the success or failure of the background job that saves the roster.
    func rosterSaved(_ result: Result<StorageOutcome.Value, StorageError>) {
        rosterBook.saveEnded((try? result.get()) != nil)
        rosterJobEnded(result)
        answerCensus()
    }

    /// Responds to the requests that were waiting for a job that saves the roster or the format level, and starts the
    /// next such job. Any failure other than a full disk stops the node.
    func rosterJobEnded(_ result: Result<StorageOutcome.Value, StorageError>) {
        if case .failure(let error) = result {
            guard error.cause?.isOutOfSpace == true else { return engine.endNode(because: error) }
            rosterBook.isOutOfSpace = true
            let reason =
                """
                node \(identity.name) has told the other nodes, but has no disk space to store the change: \
                \(error.message)
                """
            engine.respond(.error(FlotillaError(.outcomeUnknown, reason)), to: rosterBook.waiters.drain())
        }
        answerRosterWaiters()
        saveRoster()
    }

    /// Responds to a request once the current version of the roster is durable and this node has reached format level
    /// `level`.
    func respondOnceRosterIsSaved(to ticket: RequestTicket, wantsRoster: Bool, level: FormatLevel = .original) {
        let awaited = RosterBook.Awaited(wantsRoster: wantsRoster, level: level, version: rosterBook.version)
        engine.wait(ticket, for: awaited, in: &rosterBook.waiters)
        answerRosterWaiters()
    }

    private func answerRosterWaiters() {
        for (ticket, awaited) in rosterBook.removeSatisfied(level: ownRow.level) {
            engine.respond(awaited.wantsRoster ? .fleet(.roster(roster)) : .done, to: ticket)
        }
    }

    /// Retries saving the roster after a write has failed because the disk was full. Called once a second.
    func checkRoster() {
        rosterBook.isOutOfSpace = false
        saveRoster()
    }
}

extension Roster.Node {
    /// Creates a roster row from the identity that a node sent in its hello.
    init(_ node: Hello.Node) {
        self.init(id: node.id, name: node.name, address: node.address, incarnation: node.incarnation)
    }
}

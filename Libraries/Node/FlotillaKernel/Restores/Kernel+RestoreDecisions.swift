import FlotillaConsensus
import FlotillaFleet
import FlotillaLog
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Turns a complete staged member into a cluster, whether or not its client still runs.
///
/// 1. The node makes the member's log and the decision durable. From then on, the member holds its name.
/// 2. The node adds the new cluster to the catalogue, so that the name stays taken while this node is down.
/// 3. The node asks the old cluster's leader for the deletion, until it learns that the deletion is committed or will never
///    happen. The committed deletion is the point of decision.
/// 4. The node appends a configuration in which the member is the only voter. The member becomes leader, and starts the
///    other members of that configuration as any leader would.
///
/// The node asks all nodes who has the name before steps 3 and 4. Of two concurrent restores, at least one finds the other.
extension Kernel {
    /// The staged members that are not frozen.
    var stagedServers: [HostedServer] { restoredServers.filter { !$0.isFrozen } }

    // MARK: Requests

    func decide(_ decision: RestoreDecision, for server: HostedServer, _ ticket: RequestTicket) {
        // A client repeats its request if the response is lost.
        guard let staging = server.fleet.staging, !server.isFrozen else {
            return engine.respond(server.isRestored ? .done : .error(notStaged(server)), to: ticket)
        }
        if staging.attempt?.decision != decision {
            do { try check(decision, for: server, ticket) } catch { return engine.respond(.error(error), to: ticket) }
            staging.attempt = RestoreAttempt(decision, number: random.next(), isRecovered: false, at: now)
        }
        staging.noteRequest(on: ticket.link, at: now)
        engine.wait(ticket, for: (), in: &staging.waiters)
        hasOpenRestores = true
    }

    private func check(
        _ decision: RestoreDecision, for server: HostedServer, _ ticket: RequestTicket
    ) throws(FlotillaError) {
        if let refusal = refusalOfUpload(to: server, ticket) { throw refusal }
        guard server.log.incoming == nil, !server.log.work.isInstalling, server.hasMachine,
            server.applied == server.core.lastIndex
        else { throw FlotillaError(.busy, "\(server.creation.id) has not loaded all of its data yet") }
        guard decision.replaced?.cluster != server.clusterID else {
            throw FlotillaError(.invalidArgument, "a cluster can't replace itself")
        }
        guard decision.lastIndex == server.core.lastIndex else {
            throw FlotillaError(
                .invalidArgument,
                "\(server.creation.id) has entries through \(server.core.lastIndex) instead of \(decision.lastIndex); its node may have restarted"
            )
        }
        guard let members = decision.members else { return }
        guard members.voters.map(\.uid) == [server.uid], members.voters[0].nodeID == identity.id, members.move == nil,
            members.members.allSatisfy({ $0.id.name == server.creation.id.name }), members.formatLevel <= .healing,
            server.core.lastIndex > .zero
        else { throw FlotillaError(.invalidArgument, "the staged member must have data, and be the only voter") }
        try admitRestored(0, for: server)
    }

    // MARK: Steps

    /// Takes the steps that have become possible. Called in every turn while `hasOpenRestores` is set.
    func continueRestores() {
        let staged = stagedServers
        hasOpenRestores = !staged.isEmpty
        for server in staged where !server.isObsolete {
            guard let staging = server.fleet.staging else { continue }
            for (ticket, _) in staging.waiters.removeExpired(at: now) {
                let timeout = FlotillaError(.timeout, "\(server.creation.id) \(stateOfRestore(server))")
                engine.respond(.error(timeout), to: ticket)
            }
            if !server.isWaitingForRestore, server.exposure == .activated {
                finishRestoreIfLeader(server)
            } else if !server.isWaitingForRestore || staging.isAbandoned(at: now, isOpen: { engine.links[$0] != nil }) {
                abandonRestore(of: server, because: FlotillaError(.unknownServer, "its client has gone"))
            } else {
                takeStep(of: server, staging)
            }
        }
    }

    private func takeStep(of server: HostedServer, _ staging: Staging) {
        // After a restart, a member does not know that its last entries are committed.
        if server.core.commitIndex < server.core.lastIndex {
            do { try engine.commitRestored(ByteBuffer(), count: 0, term: .zero, to: server) } catch {
                return abandonRestore(of: server, because: error)
            }
        }
        guard let attempt = staging.attempt else { return }
        let name = server.creation.clusterName
        if attempt.step == .durableLog, server.core.durableIndex >= server.core.lastIndex,
            server.core.isHardStateDurable
        {
            staging.attempt?.step = .savedDecision
            if attempt.needsSaving { saveDecision(attempt.decision, of: server.uid) }
        }
        if staging.attempt?.step == .savedDecision, !attempt.needsSaving || restoreDecisions.isDurable {
            staging.holdsName = true
            let claims = attempt.decision.replaced != nil && founding.usesCatalogue
            staging.attempt?.step = claims ? .catalogue : .otherNodes
            if claims {
                let row = Registration(name: name, cluster: server.clusterID, claimant: identity.id)
                askCatalogue(about: name, after: .add(row), for: .restore(server), timeout: catalogueTimeout)
            }
        }
        if !isStarting, staging.attempt?.beginInquiry(at: now) == true {
            askAllNodes(
                PeerMessage.NameQuestion(name: name, cluster: server.clusterID),
                for: .restore(server, attempt: attempt.number))
        }
    }

    /// Continues after the catalogue has responded, or has failed to. A restore does not depend on the catalogue.
    func continueRestore(of server: HostedServer, registered: [ClusterID]) {
        guard !server.isObsolete, let attempt = server.fleet.staging?.attempt, attempt.step == .catalogue else {
            return
        }
        server.fleet.staging?.attempt?.step = .otherNodes
        // Any further entry remains from an earlier restore whose node has failed.
        for cluster in registered where cluster != server.clusterID && cluster != attempt.decision.replaced?.cluster {
            registrar.add(.init(change: .release(cluster)))
        }
    }

    /// Continues after all nodes have reported their members with the name. Members in the `lost` state are no conflict,
    /// because they are a typical reason for the restore.
    func continueRestore(of server: HostedServer, _ number: UInt64, holders: [ServerSummary], silent: [Roster.Node]) {
        guard !server.isObsolete, let staging = server.fleet.staging, staging.holdsName,
            let attempt = staging.attempt, attempt.number == number
        else { return }
        staging.attempt?.endInquiry(at: now)
        let (old, living) = (attempt.decision.replaced, holders.filter { $0.state != .lost })
        let rivals = living.filter { $0.cluster != old?.cluster }
        // A leaderless rival may be the remains of a deleted cluster, so it must not end a restore that may have deleted data.
        let winner = rivals.first {
            $0.isStaged ? $0.cluster < server.clusterID : $0.isEstablished && (old == nil || $0.leader != nil)
        }
        if let winner { return abandonRestore(of: server, because: nameIsHeld(by: winner)) }
        if let old, attempt.deletedAt == nil {
            guard deletions.end(of: old.cluster) != nil || living.isEmpty && silent.isEmpty else {
                let isWanted = attempt.mayDelete(at: now)
                guard rivals.isEmpty || !isWanted else { return }
                let message = HealingMessage.replaceCluster(
                    old.cluster, old.term, isWanted: isWanted, attempt: attempt.number)
                for node in [identity.id] + engine.nodesUp { send(message, to: node) }
                return
            }
            staging.attempt?.noteDeletion(at: now)
        }
        guard rivals.isEmpty, staging.attempt?.isNameClear(at: now) == true,
            servers[runningOrStopped: server.creation.clusterName] == nil
        else { return }
        if attempt.decision.members == nil {
            staging.attempt = nil
            engine.respond(.done, to: staging.waiters.drain())
        } else if attempt.decision.isFrozen {
            freeze(server)
        } else {
            activate(server)
        }
    }

    /// Appends the configuration that makes a staged member or a frozen copy a voter.
    func activate(_ server: HostedServer) {
        guard let staging = server.fleet.staging, var members = staging.attempt?.decision.members else { return }
        let (index, term) = (server.core.lastIndex.next, server.core.lastTerm)
        for place in members.members.indices where members.members[place].isPromotable {
            members.members[place].role = .promotable(target: index)
        }
        var (body, entry) = (ByteBuffer(), ByteBuffer())
        members.encodeWhole(into: &body)
        entry.writeEntry(.configuration, body, at: index, term, time: server.logClock.time)
        do { try engine.commitRestored(entry, count: 1, term: term, to: server) } catch {
            return abandonRestore(of: server, because: error)
        }
        staging.holdsName = false
        engine.expose(server, as: .activated)
        hasOpenRestores = true
        engine.step(server, .triggerElection)
    }

    private func finishRestoreIfLeader(_ server: HostedServer) {
        guard server.core.role == .leader, server.core.durableIndex >= server.core.configurationIndex else { return }
        engine.respond(.done, to: server.fleet.staging?.waiters.drain() ?? [])
        forgetStaging(of: server)
        engine.resumeVisits(to: server)
        for member in server.members {
            if let peer = member.peer, peer.isUp { invite(member.uid, of: server, on: peer) }
        }
    }

    /// Deletes a staged member, whose data is still in the backup.
    func abandonRestore(of server: HostedServer, because error: FlotillaError) {
        engine.answerUploader(of: server, .error(error))
        engine.respond(.error(error), to: server.fleet.staging?.waiters.drain() ?? [])
        log(.restoreAbandoned(server.creation.id, reason: error.message))
        delete(server)
    }

    /// Describes what a staged member or a frozen copy waits for, in words that follow the member's name.
    func stateOfRestore(_ server: HostedServer) -> String {
        if server.isFrozen { return "is a frozen copy, which only answers queries" }
        guard let attempt = server.fleet.staging?.attempt else { return "is being uploaded by a restore" }
        guard attempt.step == .otherNodes, server.isHidden else { return "is restored, and waits for its disk" }
        guard let old = attempt.decision.replaced else { return "is restored, and waits until its name is free" }
        return attempt.deletedAt == nil
            ? "is restored, and waits to learn from the leader of the old cluster \(old.cluster) whether that was deleted"
            : "is restored, and waits until the old cluster's members are gone and its leases have run out"
    }

    // MARK: The old cluster

    func replace(_ cluster: ClusterID, in term: Term, isWanted: Bool, attempt: UInt64, for node: NodeID) {
        if let peer = peersByID[node], sendClusterEnds(of: [cluster], to: peer) { return }
        guard let server = servers[cluster], !server.isCatalogue, server.core.role == .leader, server.core.term >= term,
            server.core.endIndex == nil
        else { return }
        if isWanted, server.core.term == term {
            // An error is temporary, such as a leadership transfer, and the sender repeats its request.
            _ = deleteCluster(named: server.creation.clusterName)
        } else if server.core.logTerms.term(at: server.core.commitIndex) == server.core.term {
            // This leader has committed an entry, so an earlier leader's deletion can no longer be committed.
            send(.clusterKept(attempt: attempt), to: node)
        }
    }

    func clusterWasKept(by attempt: UInt64) {
        for server in stagedServers where server.isHidden {
            guard let staging = server.fleet.staging, staging.attempt?.number == attempt,
                staging.attempt?.deletedAt == nil
            else { continue }
            (staging.attempt, staging.holdsName) = (nil, false)
            saveDecision(nil, of: server.uid)
            let reason =
                "\(server.creation.clusterName) was not deleted, because its leader has changed or did not respond"
            engine.respond(.error(FlotillaError(.noLeader, reason)), to: staging.waiters.drain())
        }
    }

    /// Returns whether a staged member waits for the deletion of `cluster`.
    func isBeingReplaced(_ cluster: ClusterID) -> Bool {
        restoredServers.contains { $0.fleet.staging?.attempt?.decision.replaced?.cluster == cluster }
    }

    // MARK: Restarts

    /// Returns the staging of a member that was found on disk, or `nil` for an ordinary member.
    func recoveredStaging(of creation: ServerCreation, with members: ClusterConfiguration) -> Staging? {
        guard creation.initial.member(creation.uid) != nil, creation.initial.voters.isEmpty,
            members.members.map(\.uid) == [creation.uid], members.voters.isEmpty
        else { return nil }
        let staging = Staging(mayUseReserve: false, at: now)
        guard let decision = restoreDecisions.value[creation.uid] else { return staging }
        staging.attempt = RestoreAttempt(decision, number: random.next(), isRecovered: true, at: now)
        staging.holdsName = true
        return staging
    }

    /// Drops the recovered decisions of members that are active or deleted.
    func dropFinishedDecisions() {
        for uid in restoreDecisions.value.keys.sorted() where servers[uid]?.fleet.staging == nil {
            saveDecision(nil, of: uid)
        }
    }

    func forgetStaging(of server: HostedServer) {
        guard server.fleet.staging != nil else { return }
        server.fleet.staging = nil
        engine.expose(server, as: .ordinary)
        restoredServers.removeAll { $0 === server }
        saveDecision(nil, of: server.uid)
    }

    func saveDecision(_ decision: RestoreDecision?, of uid: ServerUID) {
        restoreDecisions.update { exchange(&$0[uid], with: decision) != decision }
        saveDecisions()
    }

    func saveDecisions() {
        if let decisions = restoreDecisions.beginSave() {
            engine.startJob(.noteRestores(decisions)) { [unowned self] in decisionsSaved($0) }
        }
    }

    func decisionsSaved(_ result: Result<StorageOutcome.Value, StorageError>) {
        do { if try restoreDecisions.saveEnded(result) { saveDecisions() } } catch { engine.endNode(because: error) }
    }
}

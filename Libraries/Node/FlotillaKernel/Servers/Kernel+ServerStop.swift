import FlotillaConsensus
import FlotillaFleet
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// Single servers that an operator stops and starts while their node runs. A stopped server also starts again with its
/// node.
extension Kernel {
    // MARK: Requests

    /// A client wants something done with the server that this node has of a cluster.
    func control(_ name: ClusterName, _ action: ServerControl, _ ticket: RequestTicket) {
        switch action {
        case .start: respond(answer { () throws(FlotillaError) in try startAgain(name) }, to: ticket)
        case .stop:
            guard let server = servers[name] else { return answerStopped(name, ticket) }
            stop(server, startsAgain: false, ticket)
        case .restart: restart(name, ticket)
        case .retryApply:
            if let server = servers[name] ?? stopped[name] { applyMark.clear(server.uid) }
            restart(name, ticket)
        case .delete: changeDurably(name, action, ticket)
        case .shrink:
            if let refusal = servers[name].flatMap(refusalToShrink) { return respond(.error(refusal), to: ticket) }
            changeDurably(name, action, ticket)
        }
    }

    /// The same for the server with one identity only. Another one may have got the name since the client has looked.
    func control(_ name: ClusterName, only uid: ServerUID, _ action: ServerControl, _ ticket: RequestTicket) {
        guard action != .delete else { return changeDurably(name, only: uid, action, ticket) }
        if let refusal = refusal(ofOtherServerThan: uid, named: name) { return respond(.error(refusal), to: ticket) }
        control(name, action, ticket)
    }

    func refusal(ofOtherServerThan uid: ServerUID, named name: ClusterName) -> FlotillaError? {
        guard servers(named: name).first?.uid != uid else { return nil }
        return FlotillaError(.unknownServer, "node \(identity.name) has no member \(uid) of cluster \(name)")
    }

    /// Stops the server that this node has of a cluster. It takes part in nothing until it or its node is started
    /// again, and keeps its data.
    ///
    /// - Returns: why it can't be stopped now; `nil` if it has stopped, or does as soon as its last writes are durable.
    package func stopServer(of name: ClusterName) -> FlotillaError? {
        guard let server = servers[name] else { return unknown(name) }
        return tryToStop(server, waiter: nil)
    }

    /// Starts a stopped server again.
    ///
    /// - Returns: why it can't be started now; `nil` if it runs.
    package func startServer(of name: ClusterName) -> FlotillaError? {
        do throws(FlotillaError) { try startAgain(name) } catch { return error }
        return nil
    }

    private func restart(_ name: ClusterName, _ ticket: RequestTicket) {
        guard let server = servers[name] else {
            return respond(answer { () throws(FlotillaError) in try startAgain(name) }, to: ticket)
        }
        stop(server, startsAgain: true, ticket)
    }

    private func answer(_ body: () throws(FlotillaError) -> Void) -> ClientResponse {
        do throws(FlotillaError) { try body() } catch { return .error(error) }
        return .done
    }

    private func unknown(_ name: ClusterName) -> FlotillaError {
        let reason =
            isCandidate(identity.id)
            ? Eligibility.Obstacle.candidate.reason(on: identity.name)
            : "node \(identity.name) has no member of cluster \(name)"
        return FlotillaError(.unknownServer, reason)
    }

    /// Answers a request to stop a server that does not run.
    private func answerStopped(_ name: ClusterName, _ ticket: RequestTicket) {
        guard let server = stopped[name] else {
            let isLost = lost.values.contains { $0.creation?.clusterName == name }
            return respond(isLost ? .done : .error(unknown(name)), to: ticket)
        }
        stopped.restarting.remove(server.uid)
        // The last request counts, so earlier requests to restart the server fail.
        for request in stopped.requests where request.uid == server.uid && request.startsAgain {
            let error = FlotillaError(.outcomeUnknown, "\(server.creation.id) was stopped while it was restarted")
            respond(.error(error), to: request.ticket)
        }
        stopped.requests.removeAll { $0.uid == server.uid && $0.startsAgain }
        guard stopped.pendingWrites[server.uid] != nil else { return respond(.done, to: ticket) }
        wait(ticket, for: server.uid, in: &stopped.waiters)
    }

    // MARK: Stopping

    private func stop(_ server: HostedServer, startsAgain: Bool, _ ticket: RequestTicket) {
        let request = StopRequest(uid: server.uid, ticket: ticket, startsAgain: startsAgain)
        stopped.requests.append(request)
        retryStops()
    }

    /// Carries out the requests to stop and restart servers that can be carried out by now.
    private func retryStops() {
        for uid in stopped.restarting.sorted() {
            if let server = stopped[uid], refusalOfStart(of: server) == nil { resume(server) }
        }
        guard !stopped.requests.isEmpty else { return }
        let requests = stopped.requests
        stopped.requests = []
        for request in requests where !carryOut(request) { stopped.requests.append(request) }
    }

    /// - Returns: `false` if the request has to wait.
    private func carryOut(_ request: StopRequest) -> Bool {
        if let server = servers[request.uid] {
            let waiter = request.startsAgain ? nil : request.ticket
            if let refusal = tryToStop(server, waiter: waiter) {
                if refusal.code == .busy, request.ticket.deadline > now { return false }
                respond(.error(refusal), to: request.ticket)
                return true
            }
            guard request.startsAgain else { return true }
        }
        guard request.startsAgain else {
            // An earlier request has stopped the server.
            if let server = stopped[request.uid] {
                answerStopped(server.creation.clusterName, request.ticket)
            } else {
                respond(.done, to: request.ticket)
            }
            return true
        }
        guard let server = stopped[request.uid] else {
            respond(.error(FlotillaError(.unknownServer, "the member was stopped or deleted")), to: request.ticket)
            return true
        }
        if let refusal = refusalOfStart(of: server) {
            guard request.ticket.deadline <= now else { return false }
            // The server must start again even if no client repeats the request.
            stopped.restarting.insert(server.uid)
            let reason = "\(server.creation.id) starts again as soon as it can: \(refusal.message)"
            respond(.error(FlotillaError(.outcomeUnknown, reason)), to: request.ticket)
            return true
        }
        resume(server)
        respond(.done, to: request.ticket)
        return true
    }

    /// Stops a server unless a job on its files can't be cancelled.
    ///
    /// - Parameter waiter: the request that is answered once the server's last writes are durable.
    /// - Returns: why it can't be stopped now.
    private func tryToStop(_ server: HostedServer, waiter: RequestTicket?) -> FlotillaError? {
        if durableStarts[server.uid] != nil || starts[server.creation.clusterID] != nil {
            return FlotillaError(.busy, "\(server.creation.id) is being started")
        }
        if server.core.endIndex != nil { return beingDeleted(server) }
        guard !hasUncancellableJob(server) else {
            return FlotillaError(.busy, "\(server.creation.id) is writing data received from other members")
        }
        seal(server)
        let pendingWrites = PendingWrites(
            entries: server.core.durableIndex < server.core.lastIndex
                ? (server.core.lastIndex, server.core.logEpoch, server.core.durableIndex) : nil,
            hardState: server.core.isHardStateDurable ? nil : server.core.hardState)
        let sharingPeers = server.sharingPeers
        let standIn = replaceByStandIn(server)
        stopped.insert(standIn)
        if pendingWrites.isEmpty {
            shrinkIsFinal(of: standIn)
        } else {
            stopped.pendingWrites[server.uid] = pendingWrites
        }
        for peer in sharingPeers where peer.isUp { send(.serverStopped([server.uid]), to: peer) }
        output.events.append(.serverStopped(server.creation.id))
        guard let waiter else { return nil }
        if pendingWrites.isEmpty {
            respond(.done, to: waiter)
        } else {
            wait(waiter, for: server.uid, in: &stopped.waiters)
        }
        return nil
    }

    /// Removes a running server and puts a stand-in into its slot, which keeps its log and its files and does nothing.
    private func replaceByStandIn(_ server: HostedServer) -> HostedServer {
        let error = FlotillaError(.unknownServer, "\(server.creation.id) was stopped")
        cancelJobs(of: server, error)
        refuseWaiters(of: server, error)
        if server.monitors.leads { releaseSessions(of: server) }
        removeFromLists(server)
        server.isDeleted = true
        let standIn = HostedServer(
            slot: server.slot, creation: server.creation, core: recoveredCore(of: server),
            machine: AbsentMachine(), log: ServerLog(succeeding: server.log, isStarting: false),
            restart: restartPoint(of: server), answerBudget: answerBudget)
        standIn.isStopped = true
        standIn.applied = server.applied
        standIn.appliedTerm = server.appliedTerm
        standIn.machineVersion = server.machineVersion
        standIn.recordedApplied = server.recordedApplied
        standIn.logClock = server.logClock
        standIn.counters = server.counters
        standIn.leftBehind = server.leftBehind
        standIn.isShrinkPending = server.isShrinkPending
        servers.replace(server, with: standIn)
        sweep.markActive(server.slot)
        updateTracking(of: standIn)
        return standIn
    }

    /// How far a server is that stops while its node goes on. How far it has applied its log is known exactly. Later
    /// entries may have been applied before the node was started, until there is an entry of a later term.
    private func restartPoint(of server: HostedServer) -> RestartPoint {
        RestartPoint(
            applied: max(server.applied, server.restart.applied),
            lastIndex: max(server.applied, server.restart.lastIndex),
            term: server.appliedTerm > server.restart.term ? .zero : server.restart.term)
    }

    /// The Raft state that a server would have after a restart of its node.
    private func recoveredCore(of server: HostedServer) -> RaftServer {
        RaftServer(
            uid: server.uid, settings: configuration.raft, recovered: server.core.stateToRecover, seed: random.next(),
            now: now)
    }

    // MARK: Pending writes

    /// Entries of a stopped server have become durable.
    func entriesDurable(ofStopped uid: ServerUID, epoch: LogEpoch, through index: LogIndex) {
        guard let entries = stopped.pendingWrites[uid]?.entries, entries.epoch <= epoch, entries.index <= index else {
            return
        }
        stopped.pendingWrites[uid]?.entries = nil
        finishStopIfDurable(uid)
    }

    /// Term and vote of a stopped server have become durable.
    func hardStateDurable(ofStopped uid: ServerUID, _ state: HardState) {
        guard stopped.pendingWrites[uid]?.hardState == state else { return }
        stopped.pendingWrites[uid]?.hardState = nil
        finishStopIfDurable(uid)
    }

    private func finishStopIfDurable(_ uid: ServerUID) {
        guard stopped.pendingWrites[uid]?.isEmpty == true else { return }
        stopped.pendingWrites[uid] = nil
        // After a shrink the server is the only voter, so what it has on disk is committed.
        if let standIn = stopped[uid] { shrinkIsFinal(of: standIn) }
        respond(.done, to: stopped.waiters.remove { $0.awaited == uid })
        retryStops()
    }

    /// Retries requests that wait, and answers those whose deadline has passed.
    func checkStops() {
        checkDurableChanges()
        retryDelayedChanges()
        retryStops()
        let error = FlotillaError(
            .outcomeUnknown, "the member's latest writes are not durable yet; the member stops anyway")
        respond(.error(error), to: stopped.waiters.removeExpired(at: now))
    }

    // MARK: Starting again

    private func startAgain(_ name: ClusterName) throws(FlotillaError) {
        if let server = servers[name] {
            throw FlotillaError(.alreadyStarted, "\(server.creation.id) is already running")
        }
        guard let server = stopped[name] else {
            guard !lost.values.contains(where: { $0.creation?.clusterName == name }) else {
                throw FlotillaError(
                    .halted, "the member of \(name) on node \(identity.name) is in the lost state: it can't be started")
            }
            throw unknown(name)
        }
        if let refusal = refusalOfStart(of: server) { throw refusal }
        resume(server)
    }

    /// Why a stopped server can't start yet; `nil` if it can. It goes on from what is durable and from its newest
    /// snapshot, so both must have been written.
    private func refusalOfStart(of server: HostedServer) -> FlotillaError? {
        let isWriting = server.log.work.isWritingSnapshot || server.log.snapshots.newestIndex > server.log.floorIndex
        guard stopped.pendingWrites[server.uid] != nil || isWriting else { return nil }
        return FlotillaError(.busy, "\(server.creation.id) has not stopped yet")
    }

    /// Starts a server from its stand-in, as a restart of its node would.
    private func resume(_ standIn: HostedServer) {
        stopped.remove(standIn.uid)
        standIn.isDeleted = true
        servers.replace(standIn, with: nil)
        capacity.states.remove(standIn.slot)
        let (machine, failure) = makeMachineOrFail(for: standIn.creation, next: standIn.applied.next)
        let server = host(
            standIn.creation, machine: machine, state: standIn.core.stateToRecover,
            log: ServerLog(succeeding: standIn.log, isStarting: true), restart: standIn.restart)
        server.recordedApplied = standIn.recordedApplied
        server.logClock = standIn.logClock
        server.counters = standIn.counters
        server.leftBehind = standIn.leftBehind
        if let failure { halt(server, failure, isLocal: true) }
        restoreFromSnapshot(server)
        for peer in server.sharingPeers where peer.isUp { exchangeLeaderships(with: peer) }
        output.events.append(.serverStarted(server.creation.id, server.creation.clusterID))
        markDirty(server)
    }
}

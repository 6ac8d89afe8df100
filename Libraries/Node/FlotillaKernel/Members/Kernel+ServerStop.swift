import FlotillaConsensus
import FlotillaFleet
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// Stops and starts individual members at an operator's request while their node keeps running. A stopped member also
/// starts again when its node restarts.
extension Kernel {
    // MARK: Requests

    /// Handles a client's request to start, stop, restart, delete or shrink this node's member of the cluster `name`.
    func control(_ name: ClusterName, _ action: ServerControl, _ ticket: RequestTicket) {
        switch action {
        case .start: engine.respond(answer { () throws(FlotillaError) in try startAgain(name) }, to: ticket)
        case .stop:
            guard let server = servers[name] else { return answerStopped(name, ticket) }
            stop(server, startsAgain: false, ticket)
        case .restart: restart(name, ticket)
        case .retryApply:
            if let server = servers[runningOrStopped: name] { engine.forgetFaults(of: server) }
            restart(name, ticket)
        case .delete: changeDurably(name, action, ticket)
        case .shrink:
            if let refusal = servers[name].flatMap(refusalToShrink) {
                return engine.respond(.error(refusal), to: ticket)
            }
            changeDurably(name, action, ticket)
        }
    }

    /// Handles a control request only if the member has the given UID. Another member may have taken the name since the
    /// client looked up the UID.
    func control(_ name: ClusterName, only uid: ServerUID, _ action: ServerControl, _ ticket: RequestTicket) {
        guard action != .delete else { return changeDurably(name, only: uid, action, ticket) }
        if let refusal = refusal(ofOtherServerThan: uid, named: name) {
            return engine.respond(.error(refusal), to: ticket)
        }
        control(name, action, ticket)
    }

    func refusal(ofOtherServerThan uid: ServerUID, named name: ClusterName) -> FlotillaError? {
        guard servers(named: name).first?.uid != uid else { return nil }
        return FlotillaError(.unknownServer, "node \(identity.name) has no member \(uid) of cluster \(name)")
    }

    /// Stops this node's member of the cluster `name`. The member keeps its data, but does not participate in the
    /// cluster until the member or its node is started again.
    ///
    /// - Returns: The reason why the member cannot be stopped now, or `nil` if the member has stopped or will stop when
    ///   its last writes are durable.
    package func stopServer(of name: ClusterName) -> FlotillaError? {
        guard let server = servers[name] else { return unknown(name) }
        return tryToStop(server, waiter: nil)
    }

    /// Stops this node's member of the cluster `name`, and starts the member again as soon as possible.
    ///
    /// - Returns: The reason why the member cannot be stopped now, or `nil` on success.
    package func restartServer(of name: ClusterName) -> FlotillaError? {
        guard let server = servers[name] else { return unknown(name) }
        if let refusal = tryToStop(server, waiter: nil) { return refusal }
        stops.restarting.insert(server.uid)
        return nil
    }

    /// Starts this node's stopped member of the cluster `name`.
    ///
    /// - Returns: The reason why the member cannot be started now, or `nil` if the member was started.
    package func startServer(of name: ClusterName) -> FlotillaError? {
        do throws(FlotillaError) { try startAgain(name) } catch { return error }
        return nil
    }

    private func restart(_ name: ClusterName, _ ticket: RequestTicket) {
        guard let server = servers[name] else {
            return engine.respond(answer { () throws(FlotillaError) in try startAgain(name) }, to: ticket)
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

    /// Responds to a request to stop a member that is not running.
    private func answerStopped(_ name: ClusterName, _ ticket: RequestTicket) {
        guard let server = servers[stopped: name] else {
            return engine.respond(servers.hasLost(named: name) ? .done : .error(unknown(name)), to: ticket)
        }
        stops.restarting.remove(server.uid)
        // The most recent request takes precedence, so fail the earlier requests to restart the member.
        for request in stops.requests where request.uid == server.uid && request.startsAgain {
            let error = FlotillaError(.outcomeUnknown, "\(server.creation.id) was stopped while it was restarted")
            engine.respond(.error(error), to: request.ticket)
        }
        stops.requests.removeAll { $0.uid == server.uid && $0.startsAgain }
        guard server.isStopPending else { return engine.respond(.done, to: ticket) }
        engine.wait(ticket, for: server.uid, in: &stops.waiters)
    }

    // MARK: Stopping

    private func stop(_ server: HostedServer, startsAgain: Bool, _ ticket: RequestTicket) {
        let request = StopRequest(uid: server.uid, ticket: ticket, startsAgain: startsAgain)
        stops.requests.append(request)
        retryStops()
    }

    /// Starts the members that were stopped for a restart, and are no longer blocked.
    func resumeRestartingMembers() {
        for uid in stops.restarting.sorted() {
            if let server = servers[stopped: uid], refusalOfStart(of: server) == nil { resume(server) }
        }
    }

    /// Executes the waiting requests to stop or restart members that are no longer blocked.
    private func retryStops() {
        resumeRestartingMembers()
        guard !stops.requests.isEmpty else { return }
        let requests = stops.requests
        stops.requests = []
        for request in requests where !carryOut(request) { stops.requests.append(request) }
    }

    /// Executes a request to stop or restart a member, and responds to the client.
    ///
    /// - Returns: `false` if the request must wait and be retried.
    private func carryOut(_ request: StopRequest) -> Bool {
        if let server = servers[request.uid] {
            let waiter = request.startsAgain ? nil : request.ticket
            if let refusal = tryToStop(server, waiter: waiter) {
                if refusal.code == .busy, request.ticket.deadline > now { return false }
                engine.respond(.error(refusal), to: request.ticket)
                return true
            }
            guard request.startsAgain else { return true }
        }
        guard request.startsAgain else {
            // The member was not running, typically because an earlier request has already stopped it.
            if let server = servers[stopped: request.uid] {
                answerStopped(server.creation.clusterName, request.ticket)
            } else {
                engine.respond(.done, to: request.ticket)
            }
            return true
        }
        guard let server = servers[stopped: request.uid] else {
            engine.respond(
                .error(FlotillaError(.unknownServer, "the member was stopped or deleted")), to: request.ticket)
            return true
        }
        if let refusal = refusalOfStart(of: server) {
            guard request.ticket.deadline <= now else { return false }
            // The restart request has timed out. Remember to start the stopped member later, because the member must
            // not stay stopped if the client does not retry.
            stops.restarting.insert(server.uid)
            let reason = "\(server.creation.id) starts again as soon as it can: \(refusal.message)"
            engine.respond(.error(FlotillaError(.outcomeUnknown, reason)), to: request.ticket)
            return true
        }
        resume(server)
        engine.respond(.done, to: request.ticket)
        return true
    }

    /// Stops a member, unless the member is being created or deleted, or has a storage job that cannot be cancelled.
    ///
    /// - Parameter waiter: The request to respond to when the member's last writes are durable.
    /// - Returns: The reason why the member cannot be stopped now, or `nil` on success.
    private func tryToStop(_ server: HostedServer, waiter: RequestTicket?) -> FlotillaError? {
        if durableStarts[server.uid] != nil || server.exposure == .activated
            || starts[server.creation.clusterID] != nil
        {
            return FlotillaError(.busy, "\(server.creation.id) is being started")
        }
        if server.core.endIndex != nil { return engine.beingDeleted(server) }
        if server.isFrozen { return engine.frozen(server) }
        guard !engine.hasUncancellableJob(server) else {
            return FlotillaError(.busy, "\(server.creation.id) is writing data received from other members")
        }
        engine.seal(server)
        let sharingPeers = server.sharingPeers
        cancelWork(of: server, FlotillaError(.unknownServer, "\(server.creation.id) was stopped"))
        let placeholder = engine.stop(server)
        placeholder.fleet.succeed(server.fleet)

        if !placeholder.isStopPending { shrinkIsFinal(of: placeholder) }
        for peer in sharingPeers where peer.isUp { engine.send(.serverStopped([server.uid]), to: peer) }
        log(.serverStopped(server.creation.id))
        guard let waiter else { return nil }
        if !placeholder.isStopPending {
            engine.respond(.done, to: waiter)
        } else {
            engine.wait(waiter, for: server.uid, in: &stops.waiters)
        }
        return nil
    }

    // MARK: Pending writes

    /// Retries the waiting requests to stop, restart, delete or shrink members, and fails the requests whose deadline
    /// has passed.
    func checkStops() {
        checkDurableChanges()
        retryDelayedChanges()
        retryStops()
        let error = FlotillaError(
            .outcomeUnknown, "the member's latest writes are not durable yet; the member stops anyway")
        engine.respond(.error(error), to: stops.waiters.removeExpired(at: now))
    }

    // MARK: Starting again

    private func startAgain(_ name: ClusterName) throws(FlotillaError) {
        if let server = servers[name] {
            throw FlotillaError(.alreadyStarted, "\(server.creation.id) is already running")
        }
        guard let server = servers[stopped: name] else {
            guard !servers.hasLost(named: name) else {
                throw FlotillaError(
                    .halted, "the member of \(name) on node \(identity.name) is in the lost state: it can't be started")
            }
            throw unknown(name)
        }
        if let refusal = refusalOfStart(of: server) { throw refusal }
        resume(server)
    }

    /// Returns the reason why a stopped member cannot start yet, or `nil` if the member can start. The member resumes
    /// from its durable log and its newest snapshot, so the writes of both must have finished.
    private func refusalOfStart(of server: HostedServer) -> FlotillaError? {
        let isWriting = server.log.work.isWritingSnapshot || server.log.snapshots.newestIndex > server.log.floorIndex
        guard server.isStopPending || isWriting else { return nil }
        return FlotillaError(.busy, "\(server.creation.id) has not stopped yet")
    }

    /// Completes the stop of a member whose last writes have become durable.
    func finishStop(of placeholder: HostedServer) {
        // After a shrink the member is the only voter, so its durable entries are committed.
        shrinkIsFinal(of: placeholder)
        engine.respond(.done, to: stops.waiters.remove { $0.awaited == placeholder.uid })
        retryStops()
    }

    private func resume(_ placeholder: HostedServer) {
        stops.restarting.remove(placeholder.uid)
        engine.resume(placeholder) { server in
            resumeStaging(of: server)
            server.fleet.succeed(placeholder.fleet)
        }
    }

    /// Restarts the members that have halted because of a query that never returned.
    func restartAfterEndlessQueries() {
        engine.restartAfterEndlessQueries { restartServer(of: $0.creation.clusterName) == nil }
    }
}

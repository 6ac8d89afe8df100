import FlotillaWire
import Logging
import NIOCore

/// Manages the client's sessions. A session is opened before the first command to a cluster, and is replaced after it
/// has expired.
extension ClientCore {
    /// How long a leader may take to open a session before the client asks again.
    static let openingTime = TimeAmount.seconds(2)

    // MARK: Opening

    /// Calls back once the client has a session with the cluster.
    func waitForSession(
        of name: ClusterName, deadline: NIODeadline, complete: @escaping (Result<Void, FlotillaError>) -> Void
    ) {
        guard !isShutDown else { return complete(.failure(Self.closed)) }
        let cluster = cluster(name)
        guard configuration.exactlyOnce, cluster.session.current == nil else { return complete(.success(())) }
        cluster.sessionWaiters.append(SessionWaiter(deadline: deadline, complete: complete))
        ensureSweep()
        flush(cluster)
    }

    func answerSessionWaiters(
        of cluster: ClusterRoute, _ result: Result<Void, FlotillaError>, where condition: (SessionWaiter) -> Bool
    ) {
        let waiters = cluster.sessionWaiters.filter(condition)
        cluster.sessionWaiters.removeAll(where: condition)
        for waiter in waiters { waiter.complete(result) }
    }

    /// Returns whether commands can be sent to a cluster now. If a session is required and missing, starts opening the
    /// session and returns `false`.
    func ensureSession(_ cluster: ClusterRoute) -> Bool {
        guard configuration.exactlyOnce, cluster.session.current == nil else { return true }
        guard !cluster.session.isOpening else { return false }
        guard let target = cluster.leader, let connection = connect(link(to: target)).connection else {
            startLocating(cluster)
            return false
        }
        cluster.session.isOpening = true
        ensureSweep()
        let (home, timeout) = (configuration.home, UInt32(Self.openingTime.nanoseconds / 1_000_000))
        let request: ClientRequest =
            if let lease = cluster.chosenLease ?? configuration.sessionLease {
                .openSessionWithLease(
                    target.uid, home: home, timeoutMilliseconds: timeout,
                    leaseMilliseconds: UInt32(clamping: lease.timeAmount.nanoseconds / 1_000_000))
            } else {
                .openSession(target.uid, home: home, timeoutMilliseconds: timeout)
            }
        let asked = NIODeadline.now()
        let deadline = asked + Self.openingTime + .milliseconds(500)
        connection.send(
            PendingRequest(request: request, deadline: deadline) { [meant = cluster.located?.cluster] result in
                // Discard the result if the cluster was deleted and recreated under the same name in the meantime,
                // because the session ID is not valid in the new cluster.
                let isOther = cluster.located?.cluster != meant
                let gone = FlotillaError(.unknownServer, "\(cluster.name) now names a different cluster")
                self.sessionOpened(isOther ? .failure(gone) : result, of: cluster, by: target, asked: asked)
            })
        return false
    }

    private func sessionOpened(
        _ result: Result<ClientResponse, FlotillaError>, of cluster: ClusterRoute, by server: Target, asked: NIODeadline
    ) {
        let refusal: FlotillaError
        switch result {
        case .success(.sessionOpened(let opened)): return begin(opened, of: cluster, by: server, asked: asked)
        case .success: refusal = FlotillaError(.malformed, "\(server.address) sent an unexpected response")
        case .failure(let error): refusal = error
        }
        cluster.session.refusal = refusal
        switch refusal.code {
        case .busy: break
        case .timeout, .unreachable, .outcomeUnknown: suspectLeader(of: cluster)
        case _ where refusal.isCertainlyNotApplied: cluster.deposed(server.uid, hint: refusal.leader)
        default:
            if refusal.code == .forbidden { endMessages(of: cluster, refusal) }
            // Keep retrying if the session has listeners, because they have no deadline and the cluster may recover.
            let isRepeated = !cluster.listeners.isEmpty
            cluster.session.isOpening = isRepeated
            failQueuedCommands(of: cluster, refusal)
            answerSessionWaiters(of: cluster, .failure(refusal)) { _ in true }
            endTurn()
            guard isRepeated else { return }
        }
        eventLoop.assumeIsolated().scheduleTask(in: cluster.session.backOff.next()) {
            cluster.session.isOpening = false
            self.flush(cluster)
        }
    }

    private func begin(
        _ opened: SessionOpened, of cluster: ClusterRoute, by server: Target, asked: NIODeadline
    ) {
        counters.sessionsOpened += 1
        logger.debug("session begun", metadata: ["cluster": "\(cluster.name)", "session": "\(opened.id)"])
        cluster.session = SessionState()
        let number = counters.sessionsOpened
        cluster.session.current = ClientSession(id: opened.id, number: number)
        cluster.session.attachedTo = server.uid
        cluster.session.lease = .milliseconds(Int64(opened.leaseMilliseconds))
        if let wanted = cluster.chosenLease ?? configuration.sessionLease,
            abs((wanted.timeAmount - cluster.session.lease).nanoseconds) >= 1_000_000
        {
            logger.warning(
                "\(cluster.name) gives a lease of \(opened.leaseMilliseconds) ms instead of \(wanted), until the upgrade of its nodes is finished"
            )
        }
        cluster.session.life.session = number
        cluster.session.isKept(since: asked)
        attachAtHome(cluster)
        yield(.sessionChanged(SessionID(opened.id)), of: cluster)
        scheduleKeepAlive(number, of: cluster, every: .milliseconds(max(1, Int64(opened.leaseMilliseconds) / 3)))
        answerSessionWaiters(of: cluster, .success(())) { _ in true }
        flush(cluster)
    }

    private func failQueuedCommands(of cluster: ClusterRoute, _ error: FlotillaError) {
        for number in queued(of: cluster) where !table[number].kind.isQuery {
            finish(number, abandonedBecause: error, what: error.message)
        }
    }

    /// Returns the slot numbers of the operations that are waiting to be sent to a cluster.
    func queued(of cluster: ClusterRoute) -> [Int] {
        table.open(ofRoutes: cluster.routeNumbers) { slot in
            if case .queued = slot.state { true } else { false }
        }
    }

    // MARK: Ending

    /// Discards a cluster's session after the session has expired or become invalid. Queued commands move to the next
    /// session if they were certainly not applied in the old session.
    func dropSession(of cluster: ClusterRoute) {
        guard let session = cluster.session.current else { return }
        logger.info("session ended", metadata: ["cluster": "\(cluster.name)", "session": "\(session.id)"])
        cluster.session = SessionState()
        markForFlush(cluster)
        for number in queued(of: cluster) where table[number].session == session.number && table[number].serial > 0 {
            if moveToNextSession(number) { table[number].frame?.unsealedCount += 1 }
        }
    }

    /// Prepares a command for the next session, or fails the command if it may have been applied in the old session.
    ///
    /// - Returns: Whether the command should be sent.
    func moveToNextSession(_ number: Int) -> Bool {
        if table[number].isUncertain {
            let error = FlotillaError(.sessionExpired, "the session has ended")
            finish(number, abandonedBecause: error, what: "its session has ended before a response came")
            return false
        }
        table.unseal(number)
        return true
    }

    /// Asks the leaders to close the client's sessions.
    ///
    /// - Parameter complete: Called when every leader has responded or the deadline has passed.
    func endSessions(by deadline: NIODeadline, complete: @escaping () -> Void) {
        let sessions = clusters.filter { !$0.session.mustOutliveClient }.compactMap { cluster in
            cluster.leader.flatMap { leader in cluster.session.current.map { (leader: leader, id: $0.id) } }
        }
        guard !sessions.isEmpty else { return complete() }
        var unanswered = sessions.count
        for session in sessions {
            let request = ClientRequest.endSessions(session.leader.uid, [session.id])
            send(request, to: session.leader.address, node: session.leader.id?.node, deadline: deadline) { _ in
                unanswered -= 1
                if unanswered == 0 { complete() }
            }
        }
    }
}

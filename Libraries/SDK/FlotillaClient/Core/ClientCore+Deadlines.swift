import FlotillaWire
import NIOCore

extension ClientCore {
    /// Schedules a *sweep*, which checks all deadlines and repeats every 20 milliseconds while a deadline may be near.
    /// Individual operations have no timers.
    func ensureSweep() {
        guard !sweepScheduled, !isShutDown else { return }
        sweepScheduled = true
        ensureWatching()
        eventLoop.assumeIsolated().scheduleTask(in: Self.sweepInterval) {
            self.sweepScheduled = false
            self.sweep(.now())
        }
    }

    func sweep(_ now: NIODeadline) {
        expireOperations(now)
        expireWaiters { $0.deadline <= now }
        admitWaitersOfSmallRoutes()
        let timeout = configuration.suspicionTimeout.timeAmount
        for cluster in clusters {
            if !cluster.leaderWaiters.isEmpty { expireLeaderWaiters(cluster, now) }
            if !cluster.sessionWaiters.isEmpty { expireSessionWaiters(cluster, now) }
            if let since = cluster.silentSince, since + timeout <= now { suspectSilentLeader(of: cluster, now) }
        }
        for link in links { expireRequests(link, now) }
        endTurn()
        let hasNoWaiters =
            clusters.allSatisfy { $0.leaderWaiters.isEmpty && $0.sessionWaiters.isEmpty }
            && links.allSatisfy { $0.waiting.isEmpty && !($0.connection?.hasRequestWithDeadline ?? false) }
        guard hasNoWaiters else { return ensureSweep() }
        guard table.openCount == 0 else { return canWaitForTick(now) ? () : ensureSweep() }
        submissions.dropSpares()
        for cluster in clusters { cluster.silentSince = nil }
    }

    /// Returns whether the next deadline check can wait for the slower periodic tick of the connections. A client with
    /// idle watches always has a long-polling query in flight, and would otherwise wake up 50 times per second.
    private func canWaitForTick(_ now: NIODeadline) -> Bool {
        tickInterval <= .milliseconds(125) && earliestDeadline > now + tickInterval * 2
            && !submissions.hasContendingRoutes
            && clusters.allSatisfy { $0.silentSince == nil }
    }

    private func admitWaitersOfSmallRoutes() {
        guard submissions.hasContendingRoutes else { return }
        drain()
        submissions.admitWaitersOfSmallRoutes(
            open: table.open { _ in true }.map { (table[$0].route, table[$0].length) })
        drain()
    }

    private func expireOperations(_ now: NIODeadline) {
        guard earliestDeadline <= now else { return }
        var suspected: [ClusterRoute] = []
        var seen: Set<ObjectIdentifier> = []
        // Cache the timeout error for each cluster, because thousands of operations may expire for the same reason.
        var reasons: [ObjectIdentifier: FlotillaError] = [:]
        for number in table.open(where: { $0.deadline <= now }) {
            let (cluster, _) = route(table[number].route)
            let slot = table[number]
            // Stop using the member whose local query timed out, so that the next query can go to another member.
            if slot.isSent, slot.kind == .localQuery, let member = cluster.local.take() {
                cluster.timedOutMember = member
            }
            if slot.isSent, seen.insert(ObjectIdentifier(cluster)).inserted { suspected.append(cluster) }
            finish(
                number, abandonedBecause: reasonOfExpiry(slot, cluster, &reasons),
                what: noAnswerText(from: serverAsked(slot)))
        }
        earliestDeadline =
            table.slots.lazy.filter { slot in
                if case .free = slot.state { false } else { true }
            }.map(\.deadline).min() ?? .distantFuture
        for cluster in suspected { suspectLeader(of: cluster) }
    }

    private func reasonOfExpiry(
        _ slot: Slot, _ cluster: ClusterRoute, _ reasons: inout [ObjectIdentifier: FlotillaError]
    ) -> FlotillaError {
        let refusal = slot.refusal ?? (slot.kind.isQuery ? nil : cluster.session.refusal)
        if !slot.isSent, let refusal, refusal.code == .busy {
            return FlotillaError(.busy, "still busy at the deadline: \(refusal.message)")
        }
        if slot.isSent {
            let server = serverAsked(slot)
            if slot.isSlow { return slowQueryError(.timeout, noAnswerText(from: server), at: server) }
            return FlotillaError(.timeout, noAnswerText(from: server), leader: server ?? cluster.leader?.id)
        }
        let reason = reasons[ObjectIdentifier(cluster)] ?? reasonWithoutLeader(cluster)
        reasons[ObjectIdentifier(cluster)] = reason
        guard reason.code == .timeout, !slot.kind.isQuery, cluster.session.current?.room == 0 else { return reason }
        // The leader is known, but the session's window is full, so the client may not send it more commands.
        return FlotillaError(
            .timeout,
            "it could not be sent before the deadline: an older command of this client to \(cluster.name) still waits for its "
                + "reply, and \(ClientSession.window - 1) have followed it", leader: reason.leader)
    }

    private func noAnswerText(from server: ServerID?) -> String {
        "no response came\(server.map { " from \($0)" } ?? "") before the deadline"
    }

    /// Returns the timeout error for an operation or request that was never sent, with the most specific reason why no
    /// leader was reached.
    func reasonWithoutLeader(_ cluster: ClusterRoute) -> FlotillaError {
        guard links.contains(where: { $0.connection != nil }) else {
            let reasons = silentNodes.map(\.description).joined(separator: "; ")
            return refusalByAllNodes
                ?? FlotillaError(.unreachable, "no node could be reached before the deadline: \(reasons)")
        }
        if let node = cluster.node, cluster.located != nil {
            return FlotillaError(.unreachable, "\(cluster.name)@\(node) could not be reached before the deadline")
        }
        guard let leader = cluster.leader else {
            if cluster.located == nil, !cluster.addressesWithoutMember.isEmpty, !cluster.hasMemberWithoutLeader {
                // Report `unknownCluster` if all reachable endpoints host no member, and too few nodes are unreachable
                // to host the cluster. The message names the unreachable nodes.
                let isUnknown =
                    !mayBeOnSilentNodes(cluster)
                    && endpoints.allSatisfy { cluster.addressesWithoutMember.contains($0) || isOutOfReach($0) }
                return FlotillaError(isUnknown ? .unknownCluster : .noLeader, noMemberMessage(cluster))
            }
            let silent = silentNodes.isEmpty ? "" : "; \(silentNodes.map(\.description).joined(separator: "; "))"
            return FlotillaError(.noLeader, "no leader of \(cluster.name) was known before the deadline\(silent)")
        }
        guard isConnected(leader) else { return unreachableLeader(leader, of: cluster) }
        return FlotillaError(.timeout, "it could not be sent before the deadline", leader: leader.id)
    }

    private func unreachableLeader(_ leader: Target, of cluster: ClusterRoute) -> FlotillaError {
        let reason = link(to: leader).lastError?.message ?? "\(title(of: leader.address)) did not respond"
        // Suggest a remedy if the leader's address is not an endpoint. A node in a private network may advertise an
        // address that the client cannot reach.
        let advice =
            endpoints.contains(leader.address)
            ? ""
            : ". If clients reach that node at another address, add it to the endpoints, or have the node --advertise it"
        return FlotillaError(
            .noLeader, "the leader of \(cluster.name) could not be reached before the deadline: \(reason)\(advice)",
            leader: leader.id)
    }

    private func isConnected(_ target: Target) -> Bool { links.contains { $0.leads(to: target) } }

    /// Fails the operations that match `condition` among those waiting at the client's limit of operations in flight.
    /// The caller must call `endTurn` afterwards.
    func expireWaiters(_ error: (any Error)? = nil, where condition: (SubmissionQueue.Waiter) -> Bool) {
        let refusal = FlotillaError(.busy, "too many commands were in flight until the deadline")
        let expired = submissions.removeWaiters(where: condition)
        guard !expired.isEmpty else { return }
        hasWaiterGivenUp = true
        // Register new pipelines first, because an expired operation may belong to a pipeline that was created after
        // the last `drain`.
        add(submissions.drainPipelines())
        for waiter in expired {
            switch waiter.sink {
            case .caller(let caller): caller.resume(.failure(error ?? refusal))
            case .pipeline(let number):
                guard let record = pipelines[number] else { break }
                record.open(1)
                collect(
                    waiter.correlation, isAnswer: waiter.kind.isQuery, (error as? FlotillaError) ?? refusal, for: record
                )
            }
        }
    }

    private func expireLeaderWaiters(_ cluster: ClusterRoute, _ now: NIODeadline) {
        let expired = cluster.leaderWaiters.filter { $0.deadline <= now }
        guard !expired.isEmpty else { return }
        cluster.leaderWaiters.removeAll { $0.deadline <= now }
        for waiter in expired { waiter.complete(.failure(reasonWithoutLeader(cluster))) }
    }

    private func expireSessionWaiters(_ cluster: ClusterRoute, _ now: NIODeadline) {
        guard cluster.sessionWaiters.contains(where: { $0.deadline <= now }) else { return }
        let reason = cluster.session.refusal ?? reasonWithoutLeader(cluster)
        answerSessionWaiters(of: cluster, .failure(reason)) { $0.deadline <= now }
    }

    /// Fails the command or query with the given ticket, because its task was cancelled.
    func cancel(_ ticket: UInt64) {
        drain()
        expireWaiters(CancellationError()) { waiter in
            if case .caller = waiter.sink { waiter.correlation == ticket } else { false }
        }
        let found = table.open { slot in
            slot.caller != nil && slot.correlation == ticket
        }
        for number in found {
            finish(number, abandonedBecause: CancellationError(), what: "the task was cancelled after it was sent")
        }
        endTurn()
    }
}

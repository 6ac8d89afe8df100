import FlotillaWire
import Logging
import NIOCore

extension ClientCore {
    /// How long a node may wait for a leader to be elected before it responds to a `locate` request.
    static let locateWait = TimeAmount.seconds(2)

    /// The minimum pause between rounds of `locate` requests if only a session keep-alive needs the cluster, which may
    /// be permanently unavailable.
    private static let slowLocatePause = TimeAmount.seconds(1)

    private static let memberCheckInterval = TimeAmount.seconds(5)

    /// Starts periodic rounds of `locate` requests to find a cluster's members and leader, unless the rounds are
    /// already running.
    func startLocating(_ cluster: ClusterRoute) {
        if cluster.isLocating {
            // If the periodic `locate` requests were slowed down but a caller now needs the cluster, send the next
            // requests immediately.
            guard cluster.locatesSlowly, !cluster.isOnlyKeptAlive else { return }
            cluster.nextLocating?.cancel()
        } else {
            // Discard the results of the previous search, because a node that had no member then may have one now.
            cluster.addressesWithoutMember = []
            cluster.addressesRefusing = []
            cluster.hasMemberWithoutLeader = false
            cluster.asksAllNodes = false
        }
        locateRound(cluster)
    }

    /// Stops the rounds of `locate` requests once the required members are connected. Resets the backoff, so that the
    /// next search starts with short pauses.
    func stopLocatingIfFound(_ cluster: ClusterRoute) {
        guard cluster.isLocating, !needsLocating(cluster) || isShutDown else { return }
        cluster.nextLocating?.cancel()
        cluster.nextLocating = nil
        cluster.locateBackOff.reset()
    }

    /// Sends a `locate` request to all candidate addresses, and repeats after a pause until the required members are
    /// connected.
    private func locateRound(_ cluster: ClusterRoute) {
        stopLocatingIfFound(cluster)
        guard needsLocating(cluster), !isShutDown else { return }
        // Schedule the next round before connecting. If a connection fails synchronously, its handler must see that a
        // search is running, and not start another one.
        cluster.locatesSlowly = cluster.isOnlyKeptAlive
        let pause = max(cluster.locateBackOff.next(), cluster.isOnlyKeptAlive ? Self.slowLocatePause : .zero)
        cluster.nextLocating = eventLoop.assumeIsolated().scheduleTask(in: pause) {
            self.locateRound(cluster)
            self.flush(cluster)
        }
        for address in candidates(for: cluster) {
            connect(link(address, lane: 0))
            ask(cluster, at: address)
        }
        // Widen the search as soon as any candidate reports no member, so that a slow candidate does not delay the
        // requests to the other nodes.
        if !isOwnStore(cluster), !cluster.addressesWithoutMember.isEmpty { askAllNodes(cluster) }
    }

    /// Returns the addresses to ask for the cluster's location: the endpoints and the known members, plus all
    /// discovered nodes if `asksAllNodes` is set.
    func candidates(for cluster: ClusterRoute) -> [NodeAddress] {
        let near = endpoints + cluster.memberAddresses.filter { !endpoints.contains($0) }
        guard cluster.asksAllNodes else { return near }
        return near + nodesBeyondEndpoints.map(\.address).filter { !near.contains($0) }
    }

    /// Widens the search for a cluster to all nodes that any connected node knows.
    func askAllNodes(_ cluster: ClusterRoute) {
        cluster.asksAllNodes = true
        discoverNodes()
        for address in candidates(for: cluster) where !cluster.addressesWithoutMember.contains(address) {
            connect(link(address, lane: 0))
            ask(cluster, at: address)
        }
        failIfUnknownEverywhere(cluster)
    }

    private func needsLocating(_ cluster: ClusterRoute) -> Bool {
        (cluster.wantsLeader && !isUsable(cluster.leader)) || (cluster.wantsLocal && !isUsable(cluster.local))
    }

    func isUsable(_ target: Target?) -> Bool {
        guard let target else { return false }
        return link(to: target).connection != nil
    }

    /// Sends a node the `locate` requests for the leader or local member that the client needs, unless the node is
    /// disconnected or the same request is in flight.
    func ask(_ cluster: ClusterRoute, at address: NodeAddress) {
        if cluster.wantsLeader { ask(cluster, LocateQuestion(address: address, waits: true)) }
        if cluster.wantsLocal { ask(cluster, LocateQuestion(address: address, waits: false)) }
    }

    func ask(_ cluster: ClusterRoute, _ question: LocateQuestion) {
        guard !cluster.openQuestions.contains(question), let connection = link(question.address, lane: 0).connection
        else { return }
        cluster.openQuestions.insert(question)
        let request = ClientRequest.locate(
            cluster: cluster.name, waits: question.waits,
            timeoutMilliseconds: UInt32(Self.locateWait.nanoseconds / 1_000_000))
        connection.send(
            PendingRequest(request: request, deadline: .now() + Self.locateWait + .seconds(1)) { result in
                cluster.openQuestions.remove(question)
                self.handleLocateAnswer(cluster, from: question.address, result)
            })
        ensureSweep()
    }

    /// Handles a node's response to a `locate` request.
    func handleLocateAnswer(
        _ cluster: ClusterRoute, from address: NodeAddress, _ answer: Result<ClientResponse, FlotillaError>
    ) {
        switch answer {
        case .success(.located(let located)):
            switch judge(located, from: address, of: cluster) {
            case .accept: break
            case .noMember: return noteNoMember(of: cluster, at: address)
            case .ignore: return
            case .ambiguous(let error): return fail(cluster, error)
            }
            cluster.addressesRefusing = []
            for member in located.configuration.members { checkLinks(to: member.id.node, at: member.address) }
            if let known = cluster.located, known.cluster != located.cluster { dropSession(of: cluster) }
            let (termBefore, leaderBefore) = (cluster.term, cluster.leader)
            let homeBefore = homeMember(of: cluster)?.uid
            let before = (cluster.located?.cluster, cluster.located?.machine)
            cluster.nextMemberCheck = .now() + Self.memberCheckInterval
            let namesLeader = cluster.adopt(located, from: address, home: configuration.home)
            if (cluster.located?.cluster, cluster.located?.machine) != before { rejectMismatches(of: cluster) }
            if let node = cluster.node, namesLeader, located.leader == located.local,
                !located.configuration.members.contains(where: { $0.id.node == node })
            {
                return fail(cluster, FlotillaError(noMemberOf: cluster.name, on: node))
            }
            if namesLeader {
                if cluster.term > termBefore, let leader = cluster.leader { connectAtOnce(to: leader.address) }
                logger.debug(
                    "leader known",
                    metadata: ["cluster": "\(cluster.name)", "leader": "\(cluster.leader?.id?.description ?? "")"])
                let waiters = cluster.leaderWaiters
                cluster.leaderWaiters = []
                for waiter in waiters { waiter.complete(.success(located)) }
                resendToLeader(of: cluster)
                if let former = leaderBefore, former.uid != cluster.leader?.uid { abandonSessionRequests(to: former) }
                stopLocatingIfFound(cluster)
                if let leader = cluster.leader, leader.uid != cluster.session.attachedTo { reattach(cluster) }
            }
            if homeMember(of: cluster)?.uid != homeBefore { retryAttachAtHome(of: cluster) }
            flush(cluster)
            endTurn()
        case .success: break
        case .failure(let error) where error.code == .forbidden:
            cluster.addressesRefusing.insert(address)
            // Fail only if no other node can help, because the nodes' access files can differ, at least briefly.
            if candidates(for: cluster).allSatisfy({ saysNothing($0, of: cluster) }) { fail(cluster, error) }
        case .failure(let error) where error.code == .noLeader:
            cluster.hasMemberWithoutLeader = true
            // Ask all nodes, because a member without a leader may be left over from a cluster that has moved to other
            // nodes.
            if !isOwnStore(cluster), !cluster.asksAllNodes { askAllNodes(cluster) }
        case .failure(let error):
            cluster.addressesDisowning.insert(address)
            if error.code == .unknownCluster { noteNoMember(of: cluster, at: address) }
        }
    }

    private func noteNoMember(of cluster: ClusterRoute, at address: NodeAddress) {
        if cluster.local?.address == address { cluster.local = nil }
        cluster.addressesWithoutMember.insert(address)
        failIfUnknownEverywhere(cluster)
    }

    /// Returns whether the node at `address` cannot help to locate the cluster, because it denies access, hosts no
    /// member or is unreachable.
    private func saysNothing(_ address: NodeAddress, of cluster: ClusterRoute) -> Bool {
        cluster.addressesRefusing.contains(address) || cluster.addressesWithoutMember.contains(address)
            || isOutOfReach(address)
    }

    /// Fails all pending operations of a cluster with `unknownCluster` if all nodes report that they host no member.
    ///
    /// Keeps waiting while an endpoint or the node of a known member is unreachable, or while several nodes are
    /// unreachable, because those nodes may host the cluster.
    func failIfUnknownEverywhere(_ cluster: ClusterRoute) {
        let open = candidates(for: cluster).filter { !cluster.addressesWithoutMember.contains($0) }
        guard !cluster.addressesWithoutMember.isEmpty, open.allSatisfy(isOutOfReach) else { return }
        if !isOwnStore(cluster), !cluster.asksAllNodes { return askAllNodes(cluster) }
        let isAwaited = open.contains { endpoints.contains($0) || cluster.memberAddresses.contains($0) }
        guard !isListingNodes, !isAwaited, !mayBeOnSilentNodes(cluster) else { return }
        fail(cluster, FlotillaError(.unknownCluster, noMemberMessage(cluster)))
    }

    /// Returns whether at least two nodes are unreachable, which is enough to host the majority of a three-member
    /// cluster.
    ///
    /// - Parameter roster: Used to find nodes that now run on a different data directory. Their earlier directories
    ///   also count as unreachable nodes.
    func mayBeOnSilentNodes(_ cluster: ClusterRoute, roster: Roster? = nil) -> Bool {
        let earlierDisks = roster?.nodes.filter { row in
            let duplicates = connectedNodes.map(\.node).filter { $0.name == row.name }
            return row.isUsed && row.mark.mayHaveServers && !duplicates.isEmpty
                && !duplicates.contains { $0.id == row.id }
        }
        let names = silentNodes.compactMap(\.name) + (earlierDisks ?? []).map(\.name)
        return !isOwnStore(cluster) && Set(names).count > 1
    }

    /// Fails all unsent operations, waiters and message streams of a cluster with `error`, and drops the session.
    func fail(_ cluster: ClusterRoute, _ error: FlotillaError) {
        cluster.addressesWithoutMember = []
        cluster.addressesRefusing = []
        cluster.asksAllNodes = false
        let waiters = cluster.leaderWaiters
        cluster.leaderWaiters = []
        for waiter in waiters { waiter.complete(.failure(error)) }
        answerSessionWaiters(of: cluster, .failure(error)) { _ in true }
        endMessages(of: cluster, error)
        dropSession(of: cluster)
        for number in queued(of: cluster) { finish(number, abandonedBecause: error, what: error.message) }
        endTurn()
    }

    /// Returns an error message that lists the nodes that host no member of the cluster, and the nodes that were
    /// unreachable.
    func noMemberMessage(_ cluster: ClusterRoute) -> String {
        let nodes = Set(cluster.addressesWithoutMember.compactMap { link($0, lane: 0).node?.name })
        let names = nodes.sorted().map(\.description)
        let who = names.count == 1 ? "node \(names[0]) has" : "nodes \(names.joined(separator: ", ")) have"
        let silent = silentNodes.isEmpty ? "" : "; \(silentNodes.map(\.description).joined(separator: "; "))"
        return "\(names.isEmpty ? "no node has a" : "\(who) no") member of cluster \(cluster.name)\(silent)"
    }

    /// Periodically asks the leader for the current members if the client knows fewer than three addresses. A cluster
    /// can grow without a leader change, and the client would otherwise know no other node to ask when the leader
    /// fails.
    func learnNewMembers(of cluster: ClusterRoute, at now: NIODeadline) {
        guard cluster.nextMemberCheck <= now, let leader = cluster.leader else { return }
        cluster.nextMemberCheck = now + Self.memberCheckInterval
        if candidates(for: cluster).count < 3 {
            ask(cluster, LocateQuestion(address: link(to: leader).key.address, waits: true))
        }
    }

    /// Asks all candidate nodes once for the current leader. Called when the known leader has not responded in time.
    func suspectLeader(of cluster: ClusterRoute) {
        for address in candidates(for: cluster) {
            connect(link(address, lane: 0))
            ask(cluster, LocateQuestion(address: address, waits: true))
        }
    }
}

extension ClientCore {
    /// Calls back once a leader of the cluster is known and connected.
    func waitForLeader(
        of name: ClusterName, deadline: NIODeadline, complete: @escaping (Result<Located, FlotillaError>) -> Void
    ) {
        guard !isShutDown else {
            complete(.failure(FlotillaError(.shuttingDown, "the client was shut down")))
            return
        }
        let cluster = cluster(name)
        if let located = located(cluster) { return complete(.success(located)) }
        cluster.leaderWaiters.append(LeaderWaiter(deadline: deadline, complete: complete))
        startLocating(cluster)
        ensureSweep()
    }

    /// Completes the pending `waitForLeader` calls, if a leader is known and connected.
    func answerLeaderWaiters(of cluster: ClusterRoute) {
        guard !cluster.leaderWaiters.isEmpty, let located = located(cluster) else { return }
        let waiters = cluster.leaderWaiters
        cluster.leaderWaiters = []
        for waiter in waiters { waiter.complete(.success(located)) }
    }

    /// Returns the cluster's members and leader, or `nil` unless the leader is known and connected.
    private func located(_ cluster: ClusterRoute) -> Located? {
        guard var located = cluster.located, let leader = cluster.leader, isUsable(leader) else { return nil }
        // Use the current leader, because a leader hint in an error may be newer than the last `locate` response.
        located.leader = leader.uid
        return located
    }

    /// Discards the cached leader of a cluster, after that member has denied being the leader or has failed to respond.
    func forgetLeader(_ server: ServerUID, of name: ClusterName, hint: ServerID?) {
        cluster(name).deposed(server, hint: hint)
        cluster(name).located?.leader = nil
    }

    /// Discards all cached state of a cluster, for example because the endpoint's node has left the cluster. The next
    /// cluster with this name may have a different ID and other nodes.
    func forget(cluster name: ClusterName) {
        let cluster = cluster(name)
        dropSession(of: cluster)
        cluster.located = nil
        cluster.leader = nil
        cluster.local = nil
        cluster.term = .zero
        cluster.addressesWithoutMember = []
    }
}

import FlotillaWire
import Logging
import NIOCore

extension ClientCore {
    /// How long a node may wait for a leader before it answers where a cluster is.
    static let locateWait = TimeAmount.seconds(2)

    /// The shortest pause between rounds for a cluster that nobody waits for. It may be gone for good.
    private static let slowLocatePause = TimeAmount.seconds(1)

    private static let memberCheckInterval = TimeAmount.seconds(5)

    /// Starts rounds of questions for a cluster's members and leader, unless they are going on already.
    func startLocating(_ cluster: ClusterRoute) {
        if cluster.isLocating {
            // The rounds are slow, but somebody is waiting by now: the next one starts at once.
            guard cluster.locatesSlowly, !cluster.isOnlyKeptAlive else { return }
            cluster.nextLocating?.cancel()
        } else {
            // Nodes that had no member then may have one now.
            cluster.addressesWithoutMember = []
            cluster.addressesRefusing = []
            cluster.hasMemberWithoutLeader = false
            cluster.asksAllNodes = false
        }
        locateRound(cluster)
    }

    /// Ends the rounds once the servers that are needed are connected. The next time one is lost, questions start at
    /// once.
    func stopLocatingIfFound(_ cluster: ClusterRoute) {
        guard cluster.isLocating, !needsLocating(cluster) || isShutDown else { return }
        cluster.nextLocating?.cancel()
        cluster.nextLocating = nil
        cluster.locateBackOff.reset()
    }

    /// Asks all candidates, and repeats that after a pause for as long as a server is needed.
    private func locateRound(_ cluster: ClusterRoute) {
        stopLocatingIfFound(cluster)
        guard needsLocating(cluster), !isShutDown else { return }
        // Scheduled first: if a connection fails at once, its handler must see that rounds are going on, and not start
        // more.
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
        // A candidate that does not answer for long must not keep the client from asking the other nodes.
        if !isOwnStore(cluster), !cluster.addressesWithoutMember.isEmpty { askAllNodes(cluster) }
    }

    /// The addresses at which a member of the cluster may be: the endpoints and the known members, and if these don't
    /// have one, all nodes that any of them knows.
    func candidates(for cluster: ClusterRoute) -> [NodeAddress] {
        let near = endpoints + cluster.memberAddresses.filter { !endpoints.contains($0) }
        guard cluster.asksAllNodes else { return near }
        return near + nodesBeyondEndpoints.map(\.address).filter { !near.contains($0) }
    }

    /// Asks all nodes that any connected node knows where the cluster is.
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
        return link(target.address, lane: 0).connection != nil
    }

    /// Asks a node for the servers that are needed, if it is connected and not being asked already.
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

    /// Handles the answer of a node to the question where a cluster is.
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
            // A node may have another access file than the others, at least for a moment.
            if candidates(for: cluster).allSatisfy({ saysNothing($0, of: cluster) }) { fail(cluster, error) }
        case .failure(let error) where error.code == .noLeader:
            cluster.hasMemberWithoutLeader = true
            // That server may be left over from a cluster that has moved to other nodes.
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

    /// Whether nothing can be learned about a cluster at an address.
    private func saysNothing(_ address: NodeAddress, of cluster: ClusterRoute) -> Bool {
        cluster.addressesRefusing.contains(address) || cluster.addressesWithoutMember.contains(address)
            || isOutOfReach(address)
    }

    /// Fails everything that waits for a cluster, if all nodes say that they host no member.
    ///
    /// Endpoints and nodes of known members that can't be reached may still host one, so the client waits for these. It
    /// also waits while several nodes are silent.
    func failIfUnknownEverywhere(_ cluster: ClusterRoute) {
        let open = candidates(for: cluster).filter { !cluster.addressesWithoutMember.contains($0) }
        guard !cluster.addressesWithoutMember.isEmpty, open.allSatisfy(isOutOfReach) else { return }
        if !isOwnStore(cluster), !cluster.asksAllNodes { return askAllNodes(cluster) }
        let isAwaited = open.contains { endpoints.contains($0) || cluster.memberAddresses.contains($0) }
        guard !isListingNodes, !isAwaited, !mayBeOnSilentNodes(cluster) else { return }
        fail(cluster, FlotillaError(.unknownCluster, noMemberMessage(cluster)))
    }

    /// Whether so many nodes of the fleet are silent that they may have a majority of a cluster of three.
    ///
    /// - Parameter roster: shows the nodes that run without their earlier disks. These disks are silent, too.
    func mayBeOnSilentNodes(_ cluster: ClusterRoute, roster: Roster? = nil) -> Bool {
        let earlierDisks = roster?.nodes.filter { row in
            let namesakes = connectedNodes.map(\.node).filter { $0.name == row.name }
            return row.isUsed && row.mark.mayHaveServers && !namesakes.isEmpty
                && !namesakes.contains { $0.id == row.id }
        }
        let names = silentNodes.compactMap(\.name) + (earlierDisks ?? []).map(\.name)
        return !isOwnStore(cluster) && Set(names).count > 1
    }

    /// Fails everything that waits for a cluster.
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

    /// An error message: the nodes that host no member of the cluster, and those that could not be asked.
    func noMemberMessage(_ cluster: ClusterRoute) -> String {
        let nodes = Set(cluster.addressesWithoutMember.compactMap { link($0, lane: 0).node?.name })
        let names = nodes.sorted().map(\.description)
        let who = names.count == 1 ? "node \(names[0]) has" : "nodes \(names.joined(separator: ", ")) have"
        let silent = silentNodes.isEmpty ? "" : "; \(silentNodes.map(\.description).joined(separator: "; "))"
        return "\(names.isEmpty ? "no node has a" : "\(who) no") member of cluster \(cluster.name)\(silent)"
    }

    /// Asks a leader that has just answered for its members now and then, if the client knows few nodes. A cluster may grow under
    /// one leader, and the client would know nobody else to ask when that fails.
    func learnNewMembers(of cluster: ClusterRoute, at now: NIODeadline) {
        guard cluster.nextMemberCheck <= now, let leader = cluster.leader else { return }
        cluster.nextMemberCheck = now + Self.memberCheckInterval
        if candidates(for: cluster).count < 3 { ask(cluster, LocateQuestion(address: leader.address, waits: true)) }
    }

    /// Asks all candidates once who leads, since the known leader did not answer in time.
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

    /// Answers those who wait for a leader, if one is known and connected.
    func answerLeaderWaiters(of cluster: ClusterRoute) {
        guard !cluster.leaderWaiters.isEmpty, let located = located(cluster) else { return }
        let waiters = cluster.leaderWaiters
        cluster.leaderWaiters = []
        for waiter in waiters { waiter.complete(.success(located)) }
    }

    /// Where the cluster is, if its leader is known and connected.
    private func located(_ cluster: ClusterRoute) -> Located? {
        guard var located = cluster.located, let leader = cluster.leader, isUsable(leader) else { return nil }
        // A hint in an error may have named another leader than the last answer did.
        located.leader = leader.uid
        return located
    }

    /// Forgets the leader of a cluster, which has said that it does not lead, or does not answer.
    func forgetLeader(_ server: ServerUID, of name: ClusterName, hint: ServerID?) {
        cluster(name).deposed(server, hint: hint)
        cluster(name).located?.leader = nil
    }

    /// Forgets all about a cluster that the endpoint's node has left. The next cluster of that name is another one, and
    /// the other nodes of the old one must not be asked any more.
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

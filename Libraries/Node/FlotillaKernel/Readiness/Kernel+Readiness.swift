import FlotillaConsensus
import FlotillaFleet
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Determines whether this node is ready, and responds to the clients that wait for readiness. A rolling restart that
/// waits for each node to be ready never makes two voters of a cluster unavailable at the same time.
extension Kernel {
    /// Whether a readiness check has found this node to be ready.
    package var isReady: Bool { readiness.obstacle == nil }

    /// Responds to a request when this node is ready, or fails the request at its deadline.
    ///
    /// - Parameter store: A cluster whose member on this node must be healthy, even if that cluster has no leader.
    func awaitReadiness(with store: ClusterName?, _ ticket: RequestTicket) {
        engine.wait(ticket, for: store, in: &readinessWaiters)
        checkReadiness()
    }

    func checkReadiness() {
        guard !readinessWaiters.isEmpty else { return }
        let waiters = readinessWaiters.drain().filter { engine.links[$0.ticket.link] != nil }.map {
            ($0, obstacle(toStore: $0.awaited))
        }
        if !isReady, waiters.contains(where: { $0.1 == nil }) { examineReadiness() }
        for ((ticket, store), own) in waiters {
            switch own ?? readiness.obstacle {
            case nil: engine.respond(.done, to: ticket)
            case let reason? where ticket.deadline <= now:
                engine.respond(.error(FlotillaError(.notUpToDate, reason)), to: ticket)
            default: readinessWaiters.add(ticket, for: store)
            }
        }
    }

    private func obstacle(toStore store: ClusterName?) -> String? {
        guard let store else { return founding.reasonToWait(with: roster, at: now) }
        guard let server = servers[runningOrStopped: store] else { return "this node has no member yet" }
        // A member that was removed from its cluster does not block readiness, because the member will never catch up.
        return server.core.isRemoved ? nil : trouble(of: server)
    }

    private func examineReadiness() {
        if let obstacle = obstacleOfNode { return readiness.block(obstacle) }
        let up = [identity.id] + peers.filter(\.isUp).compactMap(\.id)
        for node in readiness.nodesToAsk(among: up, at: now) {
            send(.dutyQuery(round: readiness.roundNumber), to: node)
        }
        guard let duties = readiness.finishRound(of: up, at: now) else { return }
        let hasMembers = servers.contains {
            !$0.isCatalogue && !$0.core.isRemoved && $0.core.lastIndex > .zero && $0.core.configuration.isVoter($0.uid)
        }
        guard !hasMembers || duties.contains(where: { !$0.cluster.isCatalogue }) else {
            return readiness.block("none of its clusters has a leader and applies entries")
        }
        // Clusters without a majority do not report that they expect a member here. A node without voters must not
        // mistake that for being ready, so require that the catalogue has a leader.
        guard hasMembers || !founding.usesCatalogue || registrar.target != nil else {
            return readiness.block(
                """
                it has no vote, and the catalogue of names has no leader: start, rebuild or forget the unreachable \
                nodes
                """)
        }
        let troubles = duties.compactMap { duty -> String? in
            guard let uid = duty.member else { return "\(duty.cluster) has yet to add a member on this node" }
            guard let server = servers[runningOrStopped: uid] else { return "its member of \(duty.cluster) is missing" }
            // One cluster's endless call must not keep the node from serving the other clusters.
            return server.core.isRemoved || engine.isBlockedByJob(server) ? nil : trouble(of: server)
        }
        readiness.conclude(troubles)
        if isReady { log(.ready) }
    }

    private var obstacleOfNode: String? {
        if peers.contains(where: { !$0.wasTried && engine.needsDial($0) }) {
            return "it is still connecting to other nodes"
        }
        // An unfounded fleet has no candidates, so check separately whether the fleet has members in another data
        // directory with this node's name.
        let isAfterOtherDisk =
            !founding.tracksDiskGenerations && !ownRow.isUsed
            && roster.nodes.contains { $0.name == identity.name && $0.isUsed && $0.mark.mayHaveServers }
        guard !isCandidate(identity.id), !isAfterOtherDisk else {
            return
                """
                the fleet expects another data directory for this node. Mount that directory, or run: \
                \(command: "flotilla node rebuild \(identity.name)")
                """
        }
        if FormatRules(ownRow.level).needsUpgrade(to: fleetLevel) {
            return "it is switching to format level \(fleetLevel)"
        }
        // Do not wait for dead peers, because the `peers` setting may still list hosts that were replaced by nodes with
        // new names.
        let deaths = founding.ignoresDeadPeers ? deadNodeDetector.deaths(at: now) : DeadNodeDetector.Deaths()
        let expected = Set(configuredPeers).filter { name in
            !wasMet(name)
                || roster.currentDisk(of: name).map { $0.mark.mayHaveServers && !deaths.isDead($0.id) } == true
        }
        let silent = expected.filter { !engine.isUp($0) }.sorted().map(\.description)
        guard engine.counters.serversRecovered == 0, 2 * silent.count > expected.count else { return nil }
        return "it has started without members, and these peers have not said whether they miss any: "
            + silent.joined(separator: ", ")
    }

    private func trouble(of server: HostedServer) -> String? {
        let (uid, members) = (server.uid, server.core.committedConfiguration)
        let awaitsOther =
            members.promotesInPairs && members.move == nil && members.members.count(where: \.isPromotable) == 1
        let member = Readiness.Member(
            id: server.creation.id, uid: uid, appliesEntries: !server.isStopped && !server.cannotServe,
            hasItsRole: members.member(uid).map { !$0.isPromotable || awaitsOther } ?? false)
        if member.appliesEntries, server.core.leader != nil, readiness.beginRead(on: uid) {
            // `unowned` is safe because only this kernel's engine calls the closure.
            engine.lookConsistently(at: server) { [unowned self] in
                // The error needs no report, because a failed read is repeated.
                readiness.endRead(on: uid, succeeded: (try? $0.get()) != nil)
            }
        }
        return readiness.trouble(of: member)
    }

    // MARK: For other nodes

    /// Returns the clusters on this node that have a member on a node with the name of `node`, or are about to add one.
    /// Clusters that are halted or have no majority are omitted, because delaying the node's readiness would not help
    /// them.
    func duties(of node: NodeID) -> [Duty] {
        guard let name = roster[node]?.name else { return [] }
        updatePlanner()
        let duties = servers.compactMap { server -> Duty? in
            guard !server.isStopped, !server.core.isRemoved, server.failure == nil, server.core.endIndex == nil,
                server.core.lastIndex > .zero, server.core.hasBeenMember, server.fleet.staging == nil,
                !server.isCatalogue || server === catalogueServer,
                engine.knownLeader(of: server) != nil || server.core.seesMajority
            else { return nil }
            let member = server.core.configuration.members.first { $0.id.node == name }
            guard member != nil || mayGrow(server, onto: node) else { return nil }
            return Duty(cluster: server.creation.clusterName, member: member?.uid)
        }
        return Array(duties.prefix(Duty.limit))
    }

    private func mayGrow(_ server: HostedServer, onto node: NodeID) -> Bool {
        let members = server.core.configuration
        guard server.core.role == .leader,
            server.isCatalogue || members.isManaged && members.intendedVoters < members.wantedVoters
        else { return false }
        let cluster = planned(server)
        guard case .take(.add, _) = decide(for: cluster), let verdict = cluster.verdicts[node] else { return false }
        return verdict.obstacle == nil && cluster.avoided[node] == nil
    }
}

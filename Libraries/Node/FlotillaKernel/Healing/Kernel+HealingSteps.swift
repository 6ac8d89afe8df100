import FlotillaConsensus
import FlotillaFleet
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// Each leader heals its cluster: the leader repairs unusable members, replaces members on dead nodes, and adds, moves
/// or removes members. `MemberReplacementPlanner` chooses the next step, and `HealingThrottle` decides whether the step
/// may start now.
extension Kernel {
    /// Performs the next healing step for the cluster, if `server` is the leader. Called once a second, and sooner for
    /// a cluster that is next in the queue for a copy.
    func reconcile(_ server: HostedServer) {
        forgetReplacedMembers(of: server)
        let postponed = takeNextStep(of: server)
        healingThrottle.setWaiting(postponed?.copiesData == true, server.clusterID)
    }

    /// - Returns: the step that is needed but could not be taken yet, if any.
    private func takeNextStep(of server: HostedServer) -> MemberReplacementPlanner.Step? {
        guard server.core.role == .leader else { return nil }
        let basis = LeaderHealingState.Basis(
            fleet: healingThrottle.version, configuration: server.core.configurationIndex)
        guard server.fleet.healingState?.isSettled(on: basis, at: now) == false || !server.fleet.unusable.isEmpty,
            server.core.membershipRefusal == nil, !server.isCatalogue || server === catalogueServer
        else { return nil }
        let servesClients = !server.cannotServe || server.hasOpenMove
        if servesClients { observeNewcomers(of: server) }
        let cluster = planned(server)
        for (disk, reason) in healingThrottle.planner.refusedRepairs(of: cluster) {
            if let peer = peersByID[disk] { logRefusal(of: server, on: peer, reason: reason) }
        }
        let decision = decide(for: cluster)
        guard servesClients || decision.step?.isRepair == true else { return nil }
        server.fleet.healingState?.note(decision)
        if let intent = cluster.configuration.intent, intent != server.core.configuration.intent {
            // The change is not expected to fail, because the guard above has checked that the leader may change the
            // configuration.
            _ = try? change(nil, by: server) { $0.intent = intent }
        } else if case .take(let step, let reason) = decision {
            return perform(step, for: cluster, by: server, because: reason) ? nil : step
        } else if !server.hasOpenMove, balance(server, cluster), isAtRest(cluster) {
            server.fleet.healingState?.settle(on: basis, at: now)
        }
        return nil
    }

    /// Returns whether healing can stop checking the cluster until the fleet or the configuration changes. That is not
    /// the case while a member is down on a running node or needs a repair, because the member may return, or the
    /// repair may become possible, without any such change.
    private func isAtRest(_ cluster: MemberReplacementPlanner.Cluster) -> Bool {
        !cluster.configuration.members.contains { cluster.absent.contains($0.uid) && deadNodeDetector.isUp($0.nodeID) }
            && !healingThrottle.planner.needsRepair(cluster)
    }

    /// Returns the description of the leader's cluster that `MemberReplacementPlanner` takes as input.
    func planned(_ server: HostedServer) -> MemberReplacementPlanner.Cluster {
        let members = server.core.configuration
        var cluster = MemberReplacementPlanner.Cluster(
            name: server.creation.clusterName, configuration: members, leader: server.uid)
        if server.isCatalogue {
            cluster.configuration.intent?.voters = healingThrottle.planner.catalogueSize(with: members)
        }
        cluster.absent = Set(server.core.peerOverview.filter { !$0.isUp }.map(\.uid))
        cluster.declining = server.fleet.healingState?.declining(at: now) ?? []
        cluster.fitness = Dictionary(members.members.map { ($0.id.node, fitness(of: $0, in: server)) }) { $1 }
        cluster.stalled = server.fleet.healingState?.stalled(at: now) ?? [:]
        cluster.avoided = server.fleet.healingState?.avoidedNodes(at: now) ?? [:]
        cluster.healsAutomatically = configuration.healsAutomatically || server.isCatalogue
        addUnusableMembers(of: server, to: &cluster)
        guard members.isManaged || !cluster.absent.isEmpty else { return cluster }
        let eligibility = eligibility(for: .healing, in: server)
        let optional = healingThrottle.planner.spreadsZones ? eligibility.limited(to: .optional) : nil
        for (id, peer) in peersByID where peer.isUp && !members.members.contains(where: { $0.nodeID == id }) {
            let node = facts(about: id, named: peer.name, for: cluster.name)
            cluster.verdicts[id] = eligibility.verdict(on: node)
            if cluster.verdicts[id] == .fits { cluster.crowded[id] = optional?.verdict(on: node).obstacle }
            // A node that has returned with a new data directory still has the name of its absent member.
            if cluster.fitness[peer.name] == nil { cluster.fitness[peer.name] = fitness(ofCopyOf: server, on: peer) }
        }
        return cluster
    }

    private func addUnusableMembers(of server: HostedServer, to cluster: inout MemberReplacementPlanner.Cluster) {
        // A corrupted member still has its data, so replace it only if the leader can initialize a new member.
        let isHealthy = !server.cannotServe && !server.isApplyStalled && server.nextReplacementRequest == nil
        for member in cluster.configuration.members {
            guard let peer = peersByID[member.nodeID], peer.isUp else { continue }
            let isLost = server.fleet.unusable.lost.contains(member.uid)
            guard isLost || server.fleet.unusable.corrupted.contains(member.uid) else {
                // A member that its node refuses to host will never catch up.
                if member.isPromotable, server.fleet.loggedRefusals[peer.name] == nil { cluster.isCatchingUp = true }
                continue
            }
            if isLost { cluster.lost.insert(member.uid) } else if isHealthy { cluster.corrupted.insert(member.uid) }
            // The new member inherits the capacity of the old member.
            cluster.verdicts[member.nodeID] = Eligibility(for: .addition).verdict(
                on: facts(about: member.nodeID, named: peer.name))
        }
    }

    /// Returns what a member can do, as far as its leader `server` knows.
    private func fitness(of member: Member, in server: HostedServer) -> MemberFitness {
        guard let free = engine.reportedCapacity(of: member.nodeID) else { return .absent }
        var fitness = member.uid == server.uid ? fitness(of: server) : MemberFitness()
        if member.uid != server.uid {
            fitness.storesEntries = !engine.isFull(member.uid, of: server)
            fitness.appliesEntries = server.fleet.healingState?.isHalted(member.uid, at: now) != true
        }
        fitness.memory = MemberFitness.Capacity(free.memory, size: engine.stateBytes(of: server))
        fitness.disk = MemberFitness.Capacity(free.disk, size: server.liveBytes)
        return fitness
    }

    /// Returns what a new member of the leader's cluster could do on a node, once the member has all data.
    func fitness(ofCopyOf server: HostedServer, on peer: Peer) -> MemberFitness {
        var fitness = MemberFitness()
        fitness.memory = MemberFitness.Capacity(
            peer.freeCapacity.memory, size: 0, needing: engine.stateBytes(of: server))
        fitness.disk = MemberFitness.Capacity(peer.freeCapacity.disk, size: 0, needing: server.liveBytes)
        return fitness
    }

    /// Returns the planner's next healing step, or `wait` if automatic healing is disabled. That setting does not apply
    /// to the catalogue, to repairs or to a move in progress, so a stalled move is always cancelled.
    func decide(for cluster: MemberReplacementPlanner.Cluster) -> MemberReplacementPlanner.Decision {
        let decision = healingThrottle.planner.decide(for: cluster)
        guard decision.step?.isRepair == false, !cluster.healsAutomatically, cluster.configuration.move == nil
        else { return decision }
        return .wait(reason: "node \(identity.name) has auto-heal off")
    }

    // MARK: Reports

    func isShort(_ server: HostedServer) -> Bool {
        server.core.role == .leader && healingThrottle.planner.votersIfShort(server.core.configuration) != nil
    }

    /// Returns a message with the number of voters and the next healing step or its obstacle, if `server` leads an
    /// under-replicated cluster. Otherwise returns `nil`.
    package func shortage(of server: HostedServer) -> String? {
        guard server.core.role == .leader, let voters = healingThrottle.planner.votersIfShort(server.core.configuration)
        else {
            return nil
        }
        let reason =
            switch decide(for: planned(server)) {
            case .wait(let reason), .blocked(let reason): reason
            case .take(.replace(let member, _), _): "\(member.id) is about to be rebuilt"
            case .take where server.cannotServe: "its leader \(server.creation.id) applies no entries"
            case .take(.remove(let member), let reason): "\(member.id) is to be removed, because \(reason)"
            case .take(.add(let node), _), .take(.move(_, let node), _):
                "its copy to \(node) is queued on node \(identity.name)"
            case .rest: "its members are being changed"
            }
        return
            "\(voters) of \(server.core.configuration.wantedVoters) voters; \(engine.refusalForFullMembers(of: server)?.message ?? reason)"
    }

    /// Returns the reason why healing of the leader's cluster is blocked, or `nil` if it is not. For example, a copy to
    /// a new member was recently cancelled, no node accepts the next step, or a node refuses to host its member.
    func obstacleToHealing(of server: HostedServer) -> String? {
        guard server.core.role == .leader else { return nil }
        // Each step needs a majority that can store a configuration entry.
        if let refusal = engine.refusalForFullMembers(of: server) { return refusal.message }
        if let obstacle = server.fleet.healingState?.obstacle(at: now) { return obstacle }
        for member in server.core.configuration.members
        where !server.core.isUp(member.uid) && deadNodeDetector.isUp(member.nodeID) {
            if let reason = server.fleet.loggedRefusals[member.id.node] {
                return "\(member.id) is not running: \(reason)"
            }
        }
        return nil
    }

    // MARK: Size

    /// Handles a client's request to set a cluster's intended number of voters, and whether the cluster is managed or
    /// pinned.
    func setIntent(_ intent: Intent, of server: HostedServer, _ ticket: RequestTicket) {
        do throws(FlotillaError) {
            try checkPermission(server)
            guard FormatRules(server.core.formatLevel).storesIntent else {
                let name = server.creation.clusterName
                throw FlotillaError(
                    .unsupported, "the size of \(name) can't be set before the upgrade of its nodes is finished")
            }
            let index = try change(nil, by: server) { $0.intent = intent }
            let changed = MemberChanged(
                member: server.uid, index: index, term: server.core.term, leader: server.creation.id)
            engine.wait(ticket, for: AwaitedChange(change: changed), in: &server.fleet.changeWaiters)
        } catch {
            engine.respond(.error(error), to: ticket)
        }
    }

    // MARK: Leaders

    /// Creates the healing state that a leader keeps for the duration of `term`, unless that state already exists.
    func beginHealingState(of server: HostedServer, in term: Term) {
        guard server.fleet.healingState?.term != term else { return }
        server.fleet.healingState = LeaderHealingState(term: term, timeout: configuration.stableAfter, now: now)
    }

    func fitness(of server: HostedServer) -> MemberFitness {
        var fitness = MemberFitness()
        fitness.appliesEntries = server.appliesEntries
        fitness.storesEntries = !engine.isFull
        fitness.hasUnfitDisk = engine.disk.slowSince != nil || engine.cannotWriteFiles(server)
        fitness.seesQuorum = server.core.seesMajority
        return fitness
    }
}

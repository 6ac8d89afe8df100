import FlotillaConsensus
import FlotillaFleet
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// Leaders heal their clusters. `Planner` finds the next step, `Reconciler` says whether it may be taken now, and this carries
/// it out.
extension Kernel {
    /// Takes the next step of a leader's cluster. Called once a second.
    func reconcile(_ server: HostedServer) {
        guard server.core.role == .leader else { return }
        let basis = Tenure.Basis(fleet: reconciler.version, configuration: server.core.configurationIndex)
        guard server.tenure?.isSettled(on: basis, at: now) == false, server.core.membershipRefusal == nil,
            !server.cannotServe || server.hasOpenMove,
            !server.isCatalogue || server === catalogueServer
        else { return }
        observeNewcomers(of: server)
        let cluster = planned(server)
        let decision = decide(for: cluster)
        server.tenure?.note(decision)
        if let intent = cluster.configuration.intent, intent != server.core.configuration.intent {
            // The leader has just shown that it may make a change.
            _ = try? change(nil, by: server) { $0.intent = intent }
        } else if case .take(let step, let reason) = decision {
            take(step, for: cluster, by: server, because: reason)
        } else if !server.hasOpenMove, balance(server, cluster), isAtRest(cluster) {
            server.tenure?.settle(on: basis, at: now)
        }
    }

    /// A member that is absent from a running node may return without any change of the fleet or the configuration.
    private func isAtRest(_ cluster: Planner.Cluster) -> Bool {
        !cluster.configuration.members.contains { cluster.absent.contains($0.uid) && fleetWatch.isUp($0.nodeID) }
    }

    /// A leader's cluster as the planner needs it.
    func planned(_ server: HostedServer) -> Planner.Cluster {
        let members = server.core.configuration
        var cluster = Planner.Cluster(name: server.creation.clusterName, configuration: members, leader: server.uid)
        if server.isCatalogue { cluster.configuration.intent?.voters = reconciler.planner.catalogueSize(with: members) }
        cluster.absent = Set(server.core.peerOverview.filter { !$0.isUp }.map(\.uid))
        cluster.declining = server.tenure?.declining(at: now) ?? []
        cluster.stalled = server.tenure?.stalled(at: now) ?? [:]
        cluster.avoided = server.tenure?.avoidedNodes(at: now) ?? [:]
        guard members.isManaged || !cluster.absent.isEmpty else { return cluster }
        let eligibility = eligibility(for: .healing, in: server)
        for (id, peer) in peersByID where peer.isUp && !members.members.contains(where: { $0.nodeID == id }) {
            cluster.verdicts[id] = eligibility.verdict(on: facts(about: id, named: peer.name, for: cluster.name))
        }
        return cluster
    }

    /// The planner's decision, as far as the settings allow it. A stalled move is always cancelled.
    func decide(for cluster: Planner.Cluster) -> Planner.Decision {
        let decision = reconciler.planner.decide(for: cluster)
        guard case .take = decision, !configuration.healsAutomatically, !cluster.name.isCatalogue,
            cluster.configuration.move == nil
        else { return decision }
        return .wait(reason: "node \(identity.name) has auto-heal off")
    }

    // MARK: Reports

    func isShort(_ server: HostedServer) -> Bool {
        server.core.role == .leader && reconciler.planner.votersIfShort(server.core.configuration) != nil
    }

    /// How many voters a leader's cluster has and what it waits for, if it has too few; otherwise `nil`.
    package func shortage(of server: HostedServer) -> String? {
        guard server.core.role == .leader, let voters = reconciler.planner.votersIfShort(server.core.configuration)
        else {
            return nil
        }
        let reason =
            switch decide(for: planned(server)) {
            case .wait(let reason), .blocked(let reason): reason
            case .take where server.cannotServe: "its leader \(server.creation.id) applies no entries"
            case .take(.remove(let member), let reason): "\(member.id) is to be removed, because \(reason)"
            case .take(.add(let node), _), .take(.move(_, let node), _):
                "its copy to \(node) is queued on node \(identity.name)"
            case .rest: "its members are being changed"
            }
        return
            "\(voters) of \(server.core.configuration.wantedVoters) voters; \(refusalForFullMembers(of: server)?.message ?? reason)"
    }

    /// Why a leader has lately cancelled a copy, why no node accepts its next step, or why a node refuses its member.
    func obstacleToHealing(of server: HostedServer) -> String? {
        guard server.core.role == .leader else { return nil }
        // Each step needs a majority that can store a configuration entry.
        if let refusal = refusalForFullMembers(of: server) { return refusal.message }
        if let obstacle = server.tenure?.obstacle(at: now) { return obstacle }
        for member in server.core.configuration.members
        where !server.core.isUp(member.uid) && fleetWatch.isUp(member.nodeID) {
            if let reason = server.loggedRefusals[member.id.node] { return "\(member.id) is not running: \(reason)" }
        }
        return nil
    }

    // MARK: Members

    private func take(
        _ step: Planner.Step, for cluster: Planner.Cluster, by server: HostedServer, because reason: String
    ) {
        let isTaken =
            switch step {
            case .add(let node): beginCopy(to: node, replacing: nil, for: cluster, by: server)
            case .move(let member, let node): beginCopy(to: node, replacing: member, for: cluster, by: server)
            // If the leader may not change the members now, the next visit tries again.
            case .remove(let member):
                mayRemove(member, from: server) && (try? change(.remove(member.uid), by: server)) != nil
            }
        guard isTaken else { return }
        output.healing.append(.stepTaken(cluster.name, step, reason: reason))
        guard case .remove(let member) = step, cluster.stalled[member.uid] != nil else { return }
        server.tenure?.cancelCopy(to: member, isNodeUp: fleetWatch.isUp(member.nodeID), at: now)
    }

    /// - Returns: whether the new member was added.
    private func beginCopy(
        to node: NodeName, replacing old: Member?, for cluster: Planner.Cluster, by server: HostedServer
    ) -> Bool {
        // The planner's view is up to a second old, so the node may be down by now.
        guard let disk = try? findNode(node).0, let verdict = cluster.verdicts[disk],
            server.isCatalogue || reconciler.beginCopy(of: server.clusterID)
        else { return false }
        do throws(FlotillaError) {
            if let old {
                _ = try moveMember(old.uid, to: node, by: server, mayUseReserve: verdict != .fits)
            } else {
                _ = try addMember(
                    on: node, role: .promotable(target: .zero), by: server, mayUseReserve: verdict != .fits
                ) { _ in }
            }
            return true
        } catch {
            reconciler.endCopy(of: server.clusterID)
            server.tenure?.avoid(disk, reason: error.message, at: now)
            if let peer = peersByID[disk] { logRefusal(of: server, on: peer, reason: error.message) }
            return false
        }
    }

    /// A client sets the size of a cluster, and says whether the fleet manages it.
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
            wait(ticket, for: AwaitedChange(change: changed), in: &server.changeWaiters)
        } catch {
            respond(.error(error), to: ticket)
        }
    }

    // MARK: Leaders

    /// Begins what a leader remembers during its term.
    func beginTenure(of server: HostedServer, in term: Term) {
        guard server.tenure?.term != term else { return }
        server.tenure = Tenure(term: term, patience: configuration.stableAfter, now: now)
    }

    /// An operator has chosen a server as the leader of a term, which may not have begun yet.
    func choose(_ server: HostedServer, for term: Term) {
        guard server.core.role != .leader || term == server.core.term else { return }
        beginTenure(of: server, in: term)
        server.tenure?.choose()
    }

    /// Asks the voter with the best rank whether it could lead.
    ///
    /// - Returns: whether the leader is to stay.
    private func balance(_ server: HostedServer, _ cluster: Planner.Cluster) -> Bool {
        guard let (successor, begins) = balancing(of: server, cluster) else { return true }
        if begins <= now, server.handover.isDue(.balance, in: server.core.term, at: now),
            reconciler.beginHandover(at: now)
        {
            askForProgress(of: successor.uid, server)
        }
        return false
    }

    private func balancing(of server: HostedServer, _ cluster: Planner.Cluster) -> (to: Member, begins: Instant)? {
        guard configuration.healsAutomatically, !server.isCatalogue, let begins = server.tenure?.balancingBegins else {
            return nil
        }
        return reconciler.planner.successor(in: cluster).map { ($0, begins) }
    }

    /// Hands over to a member that has just said that it could lead, if it has the best rank.
    func handOverForBalance(_ server: HostedServer, to member: Member) {
        guard !server.hasOpenMove, let (successor, begins) = balancing(of: server, planned(server)),
            successor == member, begins <= now,
            handOver(server, because: .balance, to: { $0.filter { $0.uid == member.uid } })
        else { return }
        output.healing.append(.leaderBalanced(server.creation.clusterName, to: member.id.node))
    }
}

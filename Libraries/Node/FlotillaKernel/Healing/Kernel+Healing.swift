import FlotillaConsensus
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
        guard server.tenure?.isSettled(on: basis) == false, server.core.membershipRefusal == nil, !server.cannotServe,
            !server.isCatalogue || server === catalogueServer
        else { return }
        observeNewcomers(of: server)
        let cluster = planned(server)
        if let intent = cluster.configuration.intent, intent != server.core.configuration.intent {
            // The leader has just shown that it may make a change.
            _ = try? change(nil, by: server) { $0.intent = intent }
        } else if case .take(let step, let reason) = decide(for: cluster) {
            take(step, in: server, because: reason)
        } else if !server.hasOpenMove, balance(server, cluster), isAtRest(server, cluster) {
            server.tenure?.settle(on: basis, at: now)
        }
    }

    /// Whether a plan can change only with the fleet or the configuration.
    private func isAtRest(_ server: HostedServer, _ cluster: Planner.Cluster) -> Bool {
        !isAnyPeerFull
            && cluster.configuration.members.allSatisfy { member in
                !cluster.absent.contains(member.uid) || !member.isPromotable && !fleetWatch.isUp(member.nodeID)
            }
    }

    /// A leader's cluster as the planner needs it.
    func planned(_ server: HostedServer) -> Planner.Cluster {
        var cluster = Planner.Cluster(
            name: server.creation.clusterName, configuration: server.core.configuration, leader: server.uid)
        if server.isCatalogue { cluster.configuration.intent?.voters = reconciler.planner.catalogueSize }
        cluster.absent = Set(server.core.peerOverview.filter { !$0.isUp }.map(\.uid))
        cluster.stalled = server.tenure?.stalled(at: now) ?? []
        cluster.unfit = server.tenure?.avoided(at: now) ?? []
        for peer in peers where peer.isUp && cluster.configuration.isManaged {
            let hasCode =
                server.isCatalogue || peer.machines[server.creation.machine]?.contains(server.machineVersion) == true
            if !hasCode || peer.isFull || peer.namesakes[cluster.name] != nil { cluster.unfit.insert(peer.name) }
        }
        return cluster
    }

    /// The planner's decision, as far as the settings allow it.
    func decide(for cluster: Planner.Cluster) -> Planner.Decision {
        let decision = reconciler.planner.decide(for: cluster)
        guard case .take = decision, !configuration.healsAutomatically, !cluster.name.isCatalogue else {
            return decision
        }
        return .wait(reason: "node \(identity.name) has auto-heal off")
    }

    /// How many voters a leader's cluster has and what it waits for, if it has too few; otherwise `nil`.
    func shortage(of server: HostedServer) -> String? {
        guard server.core.role == .leader, let wanted = server.core.configuration.intent?.voters else { return nil }
        let members = server.core.configuration
        let living = members.members.count { $0.isVoter && reconciler.planner[$0.nodeID]?.health != .dead }
        guard min(living, members.seats) < wanted else { return nil }
        let reason =
            switch decide(for: planned(server)) {
            case .wait(let reason): reason
            case .take: "its next step waits for its turn"
            case .rest: "a node is dead, and the cluster is pinned (flotilla member move)"
            }
        return "\(min(living, members.seats)) of \(wanted) voters; \(reason)"
    }

    // MARK: Members

    private func take(_ step: Planner.Step, in server: HostedServer, because reason: String) {
        do throws(FlotillaError) {
            switch step {
            case .add(let node):
                guard beginCopy(of: server) else { return }
                _ = try addMember(on: node, role: .promotable(target: .zero), by: server) { _ in }
            case .move(let member, let node):
                guard beginCopy(of: server) else { return }
                _ = try moveMember(member.uid, to: node, by: server)
            case .remove(let member):
                guard mayRemove(member, from: server) else { return }
                let isRefused =
                    server.tenure?.stalled(at: now).contains(member.uid) == true && fleetWatch.isUp(member.nodeID)
                if isRefused { server.tenure?.avoid(member.id.node, at: now) }
                _ = try change(.remove(member.uid), by: server)
            }
            output.healing.append(.stepTaken(server.creation.clusterName, step, reason: reason))
        } catch {
            // The view of the fleet is up to a second old. The next visit plans with a new one.
            reconciler.endCopy(of: server.clusterID)
        }
    }

    private func beginCopy(of server: HostedServer) -> Bool {
        server.isCatalogue || reconciler.beginCopy(of: server.clusterID)
    }

    /// Frees the turns of copies that have ended. Their clusters and the catalogue go on at once.
    func checkCopies() {
        if let catalogueServer { reconcile(catalogueServer) }
        for cluster in reconciler.copying where servers[cluster].map(isCopying) != true {
            reconciler.endCopy(of: cluster)
            if let server = servers[cluster] { reconcile(server) }
        }
    }

    private func isCopying(_ server: HostedServer) -> Bool {
        server.core.role == .leader
            && server.core.peerOverview.contains {
                server.core.configuration.isNewcomer($0.uid) && $0.isUp && $0.match < server.core.configurationIndex
            }
    }

    /// A copy may take hours. So a new member stalls only if it is unreachable or has no room, or if it has the log of a move
    /// and applies nothing.
    private func observeNewcomers(of server: HostedServer) {
        let newcomers = server.core.peerOverview.filter { server.core.configuration.isNewcomer($0.uid) }.map { member in
            let isHalted =
                server.moveProgress.map { $0.move.new == member.uid && $0.isHalted && member.match >= $0.target }
                ?? false
            return (uid: member.uid, getsOn: member.isUp && server.peer(of: member.uid)?.isFull == false && !isHalted)
        }
        server.tenure?.observe(newcomers, at: now)
    }

    /// A client sets the size of a cluster, and says whether the fleet manages it.
    func setIntent(_ intent: Intent, of server: HostedServer, _ ticket: RequestTicket) {
        do throws(FlotillaError) {
            try checkPermission(server)
            guard server.core.formatLevel >= .healing else {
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

extension ClusterConfiguration {
    /// Whether a member is still to get its vote, or to take the place of another.
    func isNewcomer(_ uid: ServerUID) -> Bool { move?.new == uid || member(uid)?.isPromotable == true }
}

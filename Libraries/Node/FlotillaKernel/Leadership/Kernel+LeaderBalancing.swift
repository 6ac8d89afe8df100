import FlotillaConsensus
import FlotillaFleet
import FlotillaStorage
import FlotillaWire

/// Spreads leaders over the nodes. A leader transfers leadership to the voter that `MemberReplacementPlanner` ranks best, unless
/// an operator has chosen the leader.
extension Kernel {
    /// Records that an operator has chosen `server` as the leader of `term`, so that leader balancing leaves the member
    /// in place. The term may not have begun yet.
    func choose(_ server: HostedServer, for term: Term) {
        guard server.core.role != .leader || term == server.core.term else { return }
        beginHealingState(of: server, in: term)
        server.fleet.healingState?.choose()
    }

    /// Starts rebalancing the cluster's leadership, if that is due, by asking the best-ranked voter whether it can
    /// become leader.
    ///
    /// - Returns: `true` if `server` should remain leader.
    func balance(_ server: HostedServer, _ cluster: MemberReplacementPlanner.Cluster) -> Bool {
        guard let (successor, begins) = balancing(of: server, cluster) else { return true }
        if begins <= now, server.handover.isDue(.balance, in: server.core.term, at: now),
            healingThrottle.beginHandover(at: now)
        {
            askForProgress(of: successor.uid, server)
        }
        return false
    }

    private func balancing(
        of server: HostedServer, _ cluster: MemberReplacementPlanner.Cluster
    ) -> (to: Member, begins: Instant)? {
        guard configuration.healsAutomatically, !server.isCatalogue,
            let begins = server.fleet.healingState?.balancingBegins
        else {
            return nil
        }
        return healingThrottle.planner.successor(in: cluster).map { ($0, begins) }
    }

    /// Transfers leadership to `member` if leader balancing ranks that member best. Called when `member` has reported
    /// that it can become leader.
    func handOverForBalance(_ server: HostedServer, to member: Member) {
        guard !server.hasOpenMove, let (successor, begins) = balancing(of: server, planned(server)),
            successor == member, begins <= now,
            engine.handOver(server, because: .balance, to: { $0.filter { $0.uid == member.uid } })
        else { return }
        log(.leaderBalanced(server.creation.clusterName, to: member.id.node))
    }
}

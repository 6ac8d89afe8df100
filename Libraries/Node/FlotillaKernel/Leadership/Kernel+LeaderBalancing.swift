import FlotillaConsensus
import FlotillaFleet
import FlotillaStorage
import FlotillaWire

/// Spreads leaders over the nodes. A leader transfers leadership to the voter that `MemberReplacementPlanner` ranks best, unless
/// an operator has chosen the leader.
extension Kernel {
    /// An operator has chosen a server as the leader of a term, which may not have begun yet.
    func choose(_ server: HostedServer, for term: Term) {
        guard server.core.role != .leader || term == server.core.term else { return }
        beginHealingState(of: server, in: term)
        server.healingState?.choose()
    }

    /// Asks the voter with the best rank whether it could lead.
    ///
    /// - Returns: whether the leader is to stay.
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
        guard configuration.healsAutomatically, !server.isCatalogue, let begins = server.healingState?.balancingBegins
        else {
            return nil
        }
        return healingThrottle.planner.successor(in: cluster).map { ($0, begins) }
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

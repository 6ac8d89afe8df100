import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// What follows when a server's role or leader changes.
extension Kernel {
    /// Called when a server has another role in its cluster.
    func roleChanged(_ role: Role, of server: HostedServer) {
        switch role {
        case .preCandidate: server.counters.preVotes += 1
        case .candidate: server.counters.elections += 1
        case .leader: beginHealingState(of: server, in: server.core.term)
        case .follower: break
        }
        // An answer about the name counts only in the campaign that has asked.
        server.nameCheck?.attempt = nil
        if server.monitors.leads != (role == .leader) {
            if server.monitors.leads { releaseSessions(of: server) }
            server.monitors.reset(leads: role == .leader)
            let reason = "\(server.creation.id) lost leadership before the state machine replied"
            rejectLateReplies(of: server, FlotillaError(.outcomeUnknown, reason))
            server.sessions.beginTerm()
            server.commitLatencyTimer.reset()
        }
        queueRole(MachineRole(role), of: server)
        updateDigests(of: server)
    }

    /// Called when a server has another leader, or knows none any more.
    func leaderChanged(_ leader: ServerUID?, term: Term, of server: HostedServer) {
        updateDigests(of: server)
        refreshLeader(of: server)
        output.events.append(.leaderChanged(server.creation.id, leader: leader.flatMap(server.name), term: term))
        guard leader != nil else { return }
        server.counters.leaderChanges += 1
        for (ticket, _) in server.locateWaiters.drain() { answerLocate(ticket, about: server) }
        finishStartIfLed(server)
    }

    /// The clusters whose members on this node know no leader, and whether this node reaches a quorum of their voters.
    package var leaderlessClusters: [ClusterName: Bool] {
        servers.reduce(into: [:]) { clusters, server in
            guard knownLeader(of: server) == nil, !server.isCatalogue, !server.isStopped, !server.core.isRemoved,
                server.core.hasBeenMember
            else { return }
            clusters[server.creation.clusterName] = server.core.seesMajority
        }
    }

    /// Called when a leader's attempt to hand over its leadership has succeeded or failed.
    func transferEnded(_ outcome: TransferOutcome, to target: ServerUID, for server: HostedServer) {
        handoverEnded(outcome, for: server)
        // The node may have begun the transfer for a reason of its own, just before the client asked for another one.
        respond(
            response(to: outcome, from: server, to: target), to: server.transferWaiters.remove { $0.awaited == target })
    }
}

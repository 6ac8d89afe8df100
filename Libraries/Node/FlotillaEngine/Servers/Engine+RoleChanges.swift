import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// Handles changes of a member's Raft role or leader.
extension Engine {
    /// Updates the metrics, state machine and waiting requests of `server` after its Raft role has changed.
    func roleChanged(_ role: Role, of server: HostedServer) {
        switch role {
        case .preCandidate: server.counters.preVotes += 1
        case .candidate: server.counters.elections += 1
        case .leader, .follower: break
        }
        // Discard any running check of the cluster's name, because its result is valid only for the election that
        // started the check.
        delegate.roleChanged(role, of: server)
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

    /// Updates the digests and waiting requests of `server` after its leader has changed. `leader` is `nil` if the
    /// member no longer knows a leader.
    func leaderChanged(_ leader: ServerUID?, term: Term, of server: HostedServer) {
        updateDigests(of: server)
        refreshLeader(of: server)
        output.events.append(.leaderChanged(server.creation.id, leader: leader.flatMap(server.name), term: term))
        guard leader != nil else { return }
        server.counters.leaderChanges += 1
        delegate.leaderBecameKnown(to: server)
    }

    /// The clusters whose member on this node knows no leader. Each value says whether this node can reach a majority
    /// of the cluster's voters.
    package var leaderlessClusters: [ClusterName: Bool] {
        servers.reduce(into: [:]) { clusters, server in
            guard knownLeader(of: server) == nil, !server.isCatalogue, !server.isStopped, !server.core.isRemoved,
                server.core.hasBeenMember, !server.isHidden
            else { return }
            clusters[server.creation.clusterName] = server.core.seesMajority
        }
    }

    /// Returns the leader of the member's cluster, or `nil` if no leader is known or the leader's node is down.
    /// Redirecting a client to a node that is down would only waste a retry.
    package func knownLeader(of server: HostedServer) -> ServerID? {
        if server.isFrozen { return server.creation.id }
        guard let leader = server.core.leader else { return nil }
        if leader != server.uid {
            guard server.members.first(where: { $0.uid == leader })?.peer?.isUp == true else { return nil }
        }
        return server.name(of: leader)
    }
}

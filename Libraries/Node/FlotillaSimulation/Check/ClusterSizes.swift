import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire

/// Checks that moving or repairing a member never reduces a cluster's size, which is the number of members minus the
/// number of moves in progress. Only an operator may reduce the size.
struct ClusterSizes {
    /// Each leader's term and configuration at its last check.
    private var leaders: [ServerUID: (term: Term, configuration: ClusterConfiguration)] = [:]
    /// The members whose removal an operator has asked for.
    private var removals: Set<ServerID> = []
    /// The members that an operator has asked to add as voters.
    private var additions: Set<ServerID> = []

    /// Records a membership change that an operator has requested.
    mutating func note(_ change: MemberChange, of server: HostedServer) {
        switch change {
        case .remove(let member): removals.insert(member)
        case .add(let node, .voter): additions.insert(ServerID(cluster: server.creation.clusterName, node: node))
        case .add, .move: break
        }
    }

    /// Records a member's configuration without checking it, because an operator may have changed the configuration.
    mutating func accept(_ server: HostedServer) {
        leaders[server.uid] = server.core.role == .leader ? (server.core.term, server.core.configuration) : nil
    }

    /// Checks that a leader has not reduced its cluster's size without a request. Called when a member's role, term or
    /// configuration has changed.
    mutating func check(_ server: HostedServer) throws(Violation) {
        defer { accept(server) }
        let after = server.core.configuration
        guard server.core.role == .leader, let (term, before) = leaders[server.uid], term == server.core.term,
            after.size < before.size, !after.isManaged
        else { return }
        let gone = before.members.filter { after.member($0.uid) == nil }
        // Allow the cluster to become smaller if an operator requested a member's removal. Also allow the leader to
        // undo an operator's addition of a voter, which happens if the new voter's node rejects the member.
        guard !gone.contains(where: { removals.contains($0.id) || !$0.isVoter && additions.contains($0.id) }) else {
            return
        }
        throw Violation(
            .clusterSize,
            "\(server.creation.id) lowers the size from \(before.size) to \(after.size) by itself, and removes "
                + "\(gone.map(\.id))")
    }
}

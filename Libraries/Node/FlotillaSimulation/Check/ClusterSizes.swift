import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire

/// Checks that no move or repair lowers the size of a cluster: its members minus its open moves. Only an operator may do that.
struct ClusterSizes {
    /// The configuration that each leader had when it was last seen, and its term.
    private var leaders: [ServerUID: (term: Term, configuration: ClusterConfiguration)] = [:]
    /// The members whose removal an operator has asked for.
    private var removals: Set<ServerID> = []
    /// The members that an operator has asked to add as voters.
    private var additions: Set<ServerID> = []

    /// An operator asks a server for a change of its members.
    mutating func note(_ change: MemberChange, of server: HostedServer) {
        switch change {
        case .remove(let member): removals.insert(member)
        case .add(let node, .voter): additions.insert(ServerID(cluster: server.creation.clusterName, node: node))
        case .add, .move: break
        }
    }

    /// Records a server's configuration without checking it, since an operator may have changed it.
    mutating func accept(_ server: HostedServer) {
        leaders[server.uid] = server.core.role == .leader ? (server.core.term, server.core.configuration) : nil
    }

    /// Checks a server whose role, term or configuration has changed.
    mutating func check(_ server: HostedServer) throws(Violation) {
        defer { accept(server) }
        let after = server.core.configuration
        guard server.core.role == .leader, let (term, before) = leaders[server.uid], term == server.core.term,
            after.size < before.size, !after.isManaged
        else { return }
        let gone = before.members.filter { after.member($0.uid) == nil }
        // A leader undoes the addition of a voter if the new voter's node refuses it.
        guard !gone.contains(where: { removals.contains($0.id) || !$0.isVoter && additions.contains($0.id) }) else {
            return
        }
        throw Violation(
            .clusterSize,
            "\(server.creation.id) lowers the size from \(before.size) to \(after.size) by itself, and removes "
                + "\(gone.map(\.id))")
    }
}

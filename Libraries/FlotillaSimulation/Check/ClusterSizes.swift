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

    /// An operator asks for the removal of a member.
    mutating func permitRemoval(of member: ServerID) { removals.insert(member) }

    /// Takes the configuration of a server as it is. An operator may have changed it.
    mutating func accept(_ server: HostedServer) {
        leaders[server.uid] = server.core.role == .leader ? (server.core.term, server.core.configuration) : nil
    }

    /// Looks at a server whose role, term or configuration has changed.
    mutating func check(_ server: HostedServer) throws(Violation) {
        defer { accept(server) }
        let after = server.core.configuration
        guard let (term, before) = leaders[server.uid], term == server.core.term, after.size < before.size else {
            return
        }
        let gone = before.members.filter { after.member($0.uid) == nil }
        guard !gone.contains(where: { removals.contains($0.id) }) else { return }
        throw Violation(
            .clusterSize,
            "\(server.creation.id) lowers the size from \(before.size) to \(after.size) by itself, and removes "
                + "\(gone.map(\.id))")
    }
}

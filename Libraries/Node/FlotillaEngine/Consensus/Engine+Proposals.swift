import FlotillaConsensus
import FlotillaWire
import NIOCore

/// The changes to a member's Raft state that the engine's delegate can ask for.
extension Engine {
    /// Lets a leader append a configuration entry, and returns the entry's index.
    package func changeMembership(
        _ change: MembershipChange?, by server: HostedServer, amend: (inout ClusterConfiguration) -> Void
    ) -> Result<LogIndex, MembershipRefusal> {
        var actions = acquireScratch()
        let result = server.core.changeMembership(change, now: now, actions: &actions, amend: amend)
        perform(&actions, for: server)
        markDirty(server)
        return result
    }

    /// Makes `server` the only member of its cluster, and returns the index of the configuration entry.
    package func shrink(_ server: HostedServer, to member: Member) -> Result<LogIndex, MembershipRefusal> {
        var actions = acquireScratch()
        let result = server.core.shrink(to: member, now: now, actions: &actions)
        perform(&actions, for: server)
        refreshMembers(of: server)
        updateRemovalStatus(of: server)
        markDirty(server)
        return result
    }

    /// Appends a no-op entry and returns its index, or returns `nil` if the member takes no entries.
    package func proposeNoop(by server: HostedServer) -> LogIndex? {
        guard case .success(let index) = server.core.propose(count: 1) else { return nil }
        var body = ByteBuffer()
        body.writeLittle(server.machineVersion.rawValue)
        append(.noop, body: body, at: index, for: server)
        markDirty(server)
        return index
    }

    /// Appends the `endOfLife` entry that deletes the cluster, unless the log already contains that entry, and returns
    /// the entry's index.
    package func proposeEnd(by server: HostedServer) throws(FlotillaError) -> LogIndex {
        guard server.core.role == .leader else { throw notLeader(server) }
        if let index = server.core.endIndex { return index }
        if let refusal = refusalOfEntries(by: server) { throw refusal }
        guard case .success(let index) = server.core.proposeEnd() else { throw notLeader(server) }
        append(.endOfLife, body: ByteBuffer(), at: index, for: server)
        markDirty(server)
        return index
    }

    /// Tells a member that the entry that deletes its cluster is committed, and returns whether its log has that entry.
    package func confirmEnd(_ end: PeerMessage.DeletedCluster, to server: HostedServer) -> Bool {
        guard server.core.confirmEnd(at: end.index, term: end.term) else { return false }
        markDirty(server)
        return true
    }

    /// Lets a member that has won a pre-vote request votes.
    package func passGate(_ server: HostedServer, electorate: [ServerUID]?) {
        guard server.core.isAtGate else { return }
        var actions = acquireScratch()
        server.core.passGate(electorate: electorate, now: now, actions: &actions)
        perform(&actions, for: server)
        markDirty(server)
    }

    /// Lets a member hold elections without asking the delegate.
    package func removeGate(of server: HostedServer) {
        passGate(server, electorate: nil)
        server.core.isGated = false
    }
}

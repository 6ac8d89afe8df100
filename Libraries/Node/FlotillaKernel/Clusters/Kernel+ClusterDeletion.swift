import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import NIOCore

/// A server that has applied the entry which ends its cluster, and has it on disk.
struct ClusterEnding {
    var since: Instant
    /// On the leader: when it next tells the other nodes, and those that have confirmed the end.
    var nextNotice: Instant
    var heardBy: Set<NodeID> = []
}

/// The deletion of a whole cluster. Its leader appends an entry that ends it. Each member that has applied this entry
/// is deleted; its node remembers that and tells the other nodes.
extension Kernel {
    // MARK: Requests

    /// A client wants the cluster of a server deleted.
    func deleteCluster(of server: HostedServer, _ ticket: RequestTicket) {
        do throws(FlotillaError) {
            _ = try end(server)
            wait(ticket, for: (), in: &server.endWaiters)
            addToEnding(server)
        } catch {
            respond(.error(error), to: ticket)
        }
    }

    /// Begins to delete a whole cluster. Only the leader's node can do that. The deletion is certain once the entry is
    /// committed.
    ///
    /// - Returns: the index of the entry that ends the cluster.
    package func deleteCluster(named name: ClusterName) -> Result<LogIndex, FlotillaError> {
        guard let server = servers[name] else {
            return .failure(
                FlotillaError(.unknownCluster, "node \(identity.name) has no member of cluster \(name)"))
        }
        return Result { () throws(FlotillaError) in try end(server) }
    }

    /// Appends the entry that ends a cluster, unless its log has one.
    private func end(_ server: HostedServer) throws(FlotillaError) -> LogIndex {
        guard server.core.role == .leader else { throw notLeader(server) }
        if let index = server.core.endIndex { return index }
        if let refusal = refusalOfEntries(by: server) { throw refusal }
        guard case .success(let index) = server.core.proposeEnd() else { throw notLeader(server) }
        append(.endOfLife, body: ByteBuffer(), at: index, for: server)
        markDirty(server)
        return index
    }

    /// The error for requests to a server whose log ends its cluster.
    func beingDeleted(_ server: HostedServer) -> FlotillaError {
        FlotillaError(.deleted, "cluster \(server.creation.clusterName) is being deleted")
    }

    /// The entry that ends the cluster was truncated from this server's log. Another member may still have it, so the
    /// outcome is unknown.
    func clusterEndTruncated(of server: HostedServer) {
        let error = FlotillaError(
            .outcomeUnknown, "a new leader has overwritten the entry that was to delete the cluster",
            leader: server.name(of: server.core.leader))
        respond(.error(error), to: server.endWaiters.drain())
    }

    // MARK: The end

    /// Deletes a server whose cluster has ended, once it has nothing more to do.
    ///
    /// A follower is deleted as soon as it has applied the end and has it on disk, since it has acknowledged it then.
    /// The leader is deleted last: the others learn from it that the end is committed, and when it answers, a new
    /// cluster can have the same name. But it waits only `deletionPatience` for the other nodes.
    ///
    /// - Returns: whether the server is deleted.
    func deleteIfClusterEnded(_ server: HostedServer) -> Bool {
        guard let end = server.core.committedEnd, let term = server.core.logTerms.term(at: end) else { return false }
        guard server.applied >= end || needNotApply(server), server.core.durableIndex >= end else { return false }
        if server.ending == nil {
            server.ending = ClusterEnding(since: now, nextNotice: now)
            notifyEndOfLife(of: server)
            addToEnding(server)
        }
        var deleted = PeerMessage.DeletedCluster(cluster: server.creation.clusterID, index: end, term: term)
        deleted.history = server.core.configuration.history
        guard server.core.role != .leader || hasWaitedForOthers(server, deleted) else { return false }
        deleteWithCluster(server, deleted)
        return true
    }

    /// Whether a server may be deleted before it has applied the end: its machine has failed, or it is a follower that
    /// can't read entries. The members that could send them are deleted with the cluster, and nobody queries its
    /// machine any more.
    private func needNotApply(_ server: HostedServer) -> Bool {
        server.failure != nil || server.core.role != .leader && server.isApplyStalled
    }

    /// How long a leader waits until the other nodes have nothing of its cluster.
    private static let deletionPatience = Duration.seconds(2)
    /// How often it tells them. A node confirms an end that it hears again after it has stored it.
    private static let noticeInterval = Duration.milliseconds(40)

    /// Tells all nodes of the end that don't get it from the log. Any of them may have a stopped or a removed server, which
    /// keeps a new cluster of the same name off its node.
    ///
    /// - Returns: whether all nodes that are up have confirmed it, or the time is over.
    private func hasWaitedForOthers(_ server: HostedServer, _ end: PeerMessage.DeletedCluster) -> Bool {
        guard let ending = server.ending, now < ending.since + Self.deletionPatience else { return true }
        let following = server.members.filter { server.core.isUp($0.uid) }
        let others = peers.filter { peer in
            peer.isUp && peer.features.confirmsDeletions && peer.id.map(ending.heardBy.contains) == false
                && !following.contains { $0.peer === peer }
        }
        if ending.nextNotice <= now {
            server.ending?.nextNotice = now + Self.noticeInterval
            for peer in others { send(.clustersDeleted([end]), to: peer) }
        }
        return following.isEmpty && others.isEmpty
    }

    /// Another node has nothing of a cluster any more.
    func endWasHeard(of cluster: ClusterID, by peer: Peer) {
        guard let server = servers[cluster], server.ending != nil, let node = peer.id else { return }
        server.ending?.heardBy.insert(node)
        markDirty(server)
    }

    /// Deletes a server together with its cluster, and tells the nodes of the other members.
    private func deleteWithCluster(_ server: HostedServer, _ end: PeerMessage.DeletedCluster) {
        respond(.done, to: server.endWaiters.drain())
        let error = FlotillaError(.deleted, "not applied: the cluster was deleted")
        reject(server.pending.drain(from: end.index), by: server, error)
        // Not `sharingPeers`: it lacks nodes that are excluded for a while, and some of them may host their member
        // again by now.
        let others = server.members.compactMap(\.peer)
        delete(server, end)
        for peer in others where peer.isUp { send(.clustersDeleted([end]), to: peer) }
    }

    /// Another node has said that the cluster of a server was deleted, and the server believes it.
    func clusterEnded(_ end: PeerMessage.DeletedCluster, _ server: HostedServer) {
        // A follower with the entry goes on as if its leader had said that the entry is committed.
        if server.core.confirmEnd(at: end.index, term: end.term) { return markDirty(server) }
        // Other servers are deleted at once. For a leader that has not committed the end yet, this node tells the
        // members that are up. If this server has committed a log that goes on behind that index, its cluster has not
        // ended there.
        guard server.core.commitIndex < end.index else { return }
        notifyEndOfLife(of: server)
        deleteWithCluster(server, end)
    }

    // MARK: Waiting requests

    private func addToEnding(_ server: HostedServer) {
        if !endingServers.contains(where: { $0 === server }) { endingServers.append(server) }
    }

    /// Answers requests whose deadline has passed, and deletes leaders that have waited long enough for the other
    /// members.
    func checkDeletions() {
        for server in endingServers {
            _ = server.endWaiters.remove { links[$0.ticket.link] == nil }
            let error = FlotillaError(
                .timeout,
                "the deletion of cluster \(server.creation.clusterName) is not committed yet, and may still be")
            respond(server.ending == nil ? .error(error) : .done, to: server.endWaiters.removeExpired(at: now))
            if server.ending != nil { markDirty(server) }
        }
        endingServers.removeAll { $0.endWaiters.isEmpty && $0.ending == nil }
    }

    // MARK: Storage

    /// The index of the entry that ends the cluster in a recovered log, if there is one. Only the first entries of
    /// later leaders can follow it.
    func endOfCluster(in table: MemoryTable) -> LogIndex? {
        var index = table.lastIndex
        while index >= table.firstIndex, index > .zero, let entry = table.entry(at: index) {
            switch entry.withUnsafeReadableBytes({ $0.baseAddress.flatMap { EntryHeader.loadTrusted(from: $0) } })?.kind
            {
            case .endOfLife: return index
            case .noop: index = index.previous
            default: return nil
            }
        }
        return nil
    }
}

import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import NIOCore

/// The state of a member that has applied and durably stored the `endOfLife` entry, which deletes its cluster.
struct ClusterEnding {
    var since: Instant
    /// Whether the member was the leader at that time. A leader steps down soon after its followers are deleted.
    var wasLeader: Bool
    /// When the leader next sends the deletion to other nodes. `heardBy` contains the nodes that have acknowledged the
    /// deletion.
    var nextNotice: Instant
    var heardBy: Set<NodeID> = []
}

/// Deletes whole clusters. The leader appends an `endOfLife` entry, and each member is deleted once it has applied that
/// entry. The member's node records the deletion and notifies the other nodes.
extension Kernel {
    // MARK: Requests

    /// Handles a client's request to delete the cluster of `server`. The request waits until the cluster is deleted.
    func deleteCluster(of server: HostedServer, _ ticket: RequestTicket) {
        if server.isFrozen { return changeDurably(server.creation.clusterName, only: server.uid, .delete, ticket) }
        do throws(FlotillaError) {
            _ = try engine.proposeEnd(by: server)
            engine.wait(ticket, for: (), in: &server.fleet.endWaiters)
            addToEnding(server)
        } catch {
            engine.respond(.error(error), to: ticket)
        }
    }

    /// Starts to delete a whole cluster by appending an `endOfLife` entry. This node must host the cluster's leader.
    /// The deletion is certain once the entry is committed.
    ///
    /// - Returns: the index of the `endOfLife` entry.
    package func deleteCluster(named name: ClusterName) -> Result<LogIndex, FlotillaError> {
        guard let server = servers[name] else {
            return .failure(
                FlotillaError(.unknownCluster, "node \(identity.name) has no member of cluster \(name)"))
        }
        return Result { () throws(FlotillaError) in try engine.proposeEnd(by: server) }
    }

    /// Fails the waiting deletion requests after the `endOfLife` entry was truncated from this member's log. The
    /// outcome is unknown, because another member may still have the entry.
    package func clusterEndTruncated(of server: HostedServer) {
        let error = FlotillaError(
            .outcomeUnknown, "a new leader has overwritten the entry that was to delete the cluster",
            leader: server.name(of: server.core.leader))
        engine.respond(.error(error), to: server.fleet.endWaiters.drain())
    }

    // MARK: Deleting the members

    /// Deletes `server` if the deletion of its cluster is committed and the member has no remaining duties.
    ///
    /// A follower is deleted as soon as it has applied and durably stored the `endOfLife` entry, because it has then
    /// acknowledged the entry. The leader is deleted last, so that the followers learn that the entry is committed, and
    /// so that the name is free when the client gets its response. The leader waits at most `deletionTimeout` for the
    /// other nodes, and for archivers to read the cluster's last writes.
    ///
    /// - Returns: whether the member was deleted.
    func deleteIfClusterEnded(_ server: HostedServer) -> Bool {
        guard let end = server.core.committedEnd, let term = server.core.logTerms.term(at: end) else { return false }
        guard server.applied >= end || needNotApply(server), server.core.durableIndex >= end else { return false }
        if server.fleet.ending == nil {
            guard !server.isLent || engine.isBlockedByJob(server) else { return false }
            server.fleet.ending = ClusterEnding(since: now, wasLeader: server.core.role == .leader, nextNotice: now)
            engine.notifyEndOfLife(of: server)
            addToEnding(server)
        }
        var deleted = PeerMessage.DeletedCluster(cluster: server.creation.clusterID, index: end, term: term)
        deleted.history = server.core.configuration.history
        guard server.core.role != .leader || hasWaitedForOthers(server, deleted) else { return false }
        guard !waitsForArchivers(server, before: end) else { return false }
        deleteWithCluster(server, deleted)
        return true
    }

    /// Returns whether `server` is the last member of a deleted cluster, and has writes that an archiver has not read.
    private func waitsForArchivers(_ server: HostedServer, before end: LogIndex) -> Bool {
        guard let ending = server.fleet.ending, ending.wasLeader else { return false }
        return now < ending.since + Self.deletionTimeout && engine.isLogUnread(before: end, of: server)
    }

    /// Returns whether `server` may be deleted without applying the `endOfLife` entry, because its state machine has
    /// failed or is blocked, or because it is a follower that cannot read its entries. No other member will remain to
    /// resend the entries, and no client will query the state machine.
    private func needNotApply(_ server: HostedServer) -> Bool {
        server.failure != nil || engine.isBlockedByJob(server) || server.core.role != .leader && server.isApplyStalled
    }

    /// How long the leader of a deleted cluster waits for archivers, and for the other nodes to delete their members.
    private static let deletionTimeout = Duration.seconds(2)
    /// How often the leader resends the deletion. A node acknowledges a deletion only when it receives the deletion
    /// again after storing it.
    private static let noticeInterval = Duration.milliseconds(40)

    /// Sends the cluster's deletion to all nodes that do not receive it through log replication. Any such node may host
    /// a stopped or removed member, which would block a new cluster with the same name on that node.
    ///
    /// - Returns: whether all running nodes have acknowledged the deletion, or `deletionTimeout` has elapsed.
    private func hasWaitedForOthers(_ server: HostedServer, _ end: PeerMessage.DeletedCluster) -> Bool {
        guard let ending = server.fleet.ending, now < ending.since + Self.deletionTimeout else { return true }
        let following = server.members.filter { server.core.isUp($0.uid) }
        let others = peers.filter { peer in
            peer.isUp && peer.id.map(ending.heardBy.contains) == false
                && !following.contains { $0.peer === peer }
        }
        if ending.nextNotice <= now {
            server.fleet.ending?.nextNotice = now + Self.noticeInterval
            for peer in others { engine.send(.clustersDeleted([end]), to: peer) }
        }
        return following.isEmpty && others.isEmpty
    }

    /// Records that `peer` has confirmed the deletion of `cluster`, so that the leader stops waiting for that node.
    func endWasHeard(of cluster: ClusterID, by peer: Peer) {
        guard let server = servers[cluster], server.fleet.ending != nil, let node = peer.id else { return }
        server.fleet.ending?.heardBy.insert(node)
        engine.markDirty(server)
    }

    /// Deletes `server` because its whole cluster is deleted, and notifies the nodes of the other members.
    private func deleteWithCluster(_ server: HostedServer, _ end: PeerMessage.DeletedCluster) {
        engine.respond(.done, to: server.fleet.endWaiters.drain())
        let error = FlotillaError(.deleted, "not applied: the cluster was deleted")
        engine.rejectCommands(of: server, from: end.index, error)
        // Use the members' nodes rather than `sharingPeers`, which omits temporarily excluded nodes that may host their
        // member again by now.
        let others = server.members.compactMap(\.peer)
        delete(server, end)
        for peer in others where peer.isUp { engine.send(.clustersDeleted([end]), to: peer) }
    }

    /// Deletes `server` after another node has reported the deletion of its cluster. The caller has checked that the
    /// report is trustworthy.
    func clusterEnded(_ end: PeerMessage.DeletedCluster, _ server: HostedServer) {
        // A follower that has the `endOfLife` entry treats the report as a commit notice, and is deleted after applying
        // the entry.
        if engine.confirmEnd(end, to: server) { return }
        // Any other member is deleted immediately, and this node notifies the other members' nodes. The exception is a
        // member whose commit index has reached the reported index, because its cluster was evidently not deleted by
        // that entry.
        guard server.core.commitIndex < end.index else { return }
        engine.notifyEndOfLife(of: server)
        deleteWithCluster(server, end)
    }

    // MARK: Waiting requests

    private func addToEnding(_ server: HostedServer) {
        if !endingServers.contains(where: { $0 === server }) { endingServers.append(server) }
    }

    /// Responds to deletion requests that have timed out, and schedules the members of deleted clusters to be checked
    /// again.
    func checkDeletions() {
        for server in endingServers {
            _ = server.fleet.endWaiters.remove { engine.links[$0.ticket.link] == nil }
            let error = FlotillaError(
                .timeout,
                "the deletion of cluster \(server.creation.clusterName) is not committed yet, and may still be")
            engine.respond(
                server.fleet.ending == nil ? .error(error) : .done, to: server.fleet.endWaiters.removeExpired(at: now))
            if server.fleet.ending != nil { engine.markDirty(server) }
        }
        endingServers.removeAll { $0.fleet.endWaiters.isEmpty && $0.fleet.ending == nil }
    }
}

import FlotillaConsensus
import FlotillaFleet
import FlotillaStorage
import FlotillaWire

/// Propagates cluster deletions between nodes. Every node is notified, even a node that is not known to host a member,
/// because its member may have been removed long ago or the node may be offline for weeks.
extension Kernel {
    /// Returns whether this node once hosted the member `server`, which is now deleted or in the `lost` state.
    package func wasHosted(_ server: ServerUID) -> Bool { servers[lost: server] != nil || deletions.contains(server) }

    /// Records the deletion of a member, both in memory and in the write-ahead log.
    func addTombstone(_ tombstone: Tombstone) {
        engine.write(
            .serverDeleted(tombstone.uid, tombstone.clusterID, index: tombstone.index, term: tombstone.term))
        deletions.add(tombstone, .written, at: now)
    }

    /// Records the history ID of a deleted cluster in an additional tombstone, if the format level allows it. History
    /// IDs distinguish copies of a cluster that have diverged through `server shrink`.
    func rememberHistory(of end: PeerMessage.DeletedCluster) {
        guard FormatRules(ownRow.level).storesHistories, let record = Tombstone(historyOf: end),
            !deletions.contains(record.uid)
        else {
            return
        }
        addTombstone(record)
    }

    /// Reads the deletions that recovery has found in the write-ahead log.
    func recoverDeletions(of node: RecoveredNode) {
        let unfinished = Set(node.deletedDirectories)
        for tombstone in node.tombstones {
            if let time = tombstone.droppedAt {
                _ = deletions.noteDropped(at: time, record: tombstone.uid)
                continue
            }
            deletions.add(tombstone, unfinished.contains(tombstone.uid) ? .durable : .clean, at: now)
            // A running member shows that the cluster survived this deletion, because one of its members continued
            // alone through `server shrink`.
            if servers[tombstone.clusterID] != nil { deletions.markAlive(tombstone.clusterID) }
        }
        recoverExclusions()
    }

    // MARK: Telling other nodes

    /// Sends each running peer the cluster deletions that it has not acknowledged.
    func sendDeletions() {
        for peer in peers where peer.isUp { sendDeletions(to: peer) }
    }

    func sendDeletions(to peer: Peer) {
        guard deletions.endCount > 0 else { return }
        sendClusterEnds(of: peer.fleet.deletions.markDueAsSent(from: deletions, at: now), to: peer)
    }

    /// Sends `peer` the deletion records for those `clusters` that are known to be deleted.
    ///
    /// - Returns: whether any of the clusters is known to be deleted.
    @discardableResult
    func sendClusterEnds(of clusters: [ClusterID], to peer: Peer) -> Bool {
        guard deletions.count > 0 else { return false }
        var ends = clusters.compactMap { deletions.end(of: $0) }[...]
        let isAny = !ends.isEmpty
        while !ends.isEmpty {
            engine.send(.clustersDeleted(Array(ends.prefix(Limits.clustersPerPage))), to: peer)
            ends = ends.dropFirst(Limits.clustersPerPage)
        }
        return isAny
    }

    // MARK: Messages from other nodes

    /// Handles a peer's report that clusters were deleted: deletes their local members, and acknowledges the deletions
    /// that are durable. Apart from an `endOfLife` entry in a member's own log, only this message deletes a member
    /// together with its cluster.
    func receiveClusterEnds(_ clusters: [PeerMessage.DeletedCluster], from peer: Peer) {
        guard peer.isUp else { return }
        // Building these collections for each message is cheap, because they are nearly always empty.
        let lostClusters = Set(servers.lost.compactMap { $0.creation?.clusterID })
        let unreadClusters = Set(servers.lost.filter(\.mayComeBack).compactMap { $0.creation?.clusterID })
        forgetDuplicateNames(ofDeleted: clusters.map(\.cluster))
        var confirmed: [ClusterID] = []
        for end in clusters {
            if let server = servers[runningOrStopped: end.cluster] {
                guard History(of: server.core).accepts(end) else {
                    // The deletion may refer to a copy of the cluster that has diverged from this member through
                    // `server shrink`. Keep the member, but acknowledge the deletion so that the peer stops resending
                    // it. Don't call `exclude`: the peer may have to host a new member, and is asked to do so only
                    // after its list of clusters shows that the member is missing.
                    confirmed.append(end.cluster)
                    reportRefusedEnd(of: server, from: peer)
                    continue
                }
                endWasHeard(of: end.cluster, by: peer)
                guard History(of: server.core).isNamed(by: end) || isBelieved(peer, by: server) else { continue }
                if server.isStopped {
                    if server.core.commitIndex < end.index { delete(server, end) }
                    continue
                }
                for member in server.members where member.peer === peer { engine.step(server, .peerDown(member.uid)) }
                // Stop treating the cluster as shared with the peer, which no longer hosts it. Otherwise both nodes
                // would keep resending their lists of clusters.
                engine.markUnlisted(server, on: peer)
                clusterEnded(end, server)
                continue
            }
            // Don't acknowledge the cluster's deletion while the local member's log is unreadable, because only the log
            // shows whether the member continued alone through `server shrink` and so survives the deletion. The peer
            // resends the deletion, and the log may be readable by then.
            if unreadClusters.contains(end.cluster) { continue }
            if lostClusters.contains(end.cluster) { deleteLostServers(of: end.cluster, end) }
            // If only a member's deletion is recorded here, record the cluster's deletion too, so that nodes that still
            // contact the member can be told about it. A staged member needs the record too.
            if deletions.lacksEnd(of: end.cluster)
                || isBeingReplaced(end.cluster) && deletions.end(of: end.cluster) == nil
            {
                addTombstone(
                    Tombstone(uid: .random(using: &random), clusterID: end.cluster, index: end.index, term: end.term))
                rememberHistory(of: end)
            }
            if starts[end.cluster] == nil, !deletions.mayForget(end.cluster) { confirmed.append(end.cluster) }
        }
        if !confirmed.isEmpty { engine.send(.deletionsHeard(confirmed), to: peer) }
    }

    /// Returns whether `server` trusts a report from `peer` that its cluster was deleted.
    ///
    /// A member normally trusts only the nodes of other known members, because other nodes may refer to a deletion that
    /// the cluster survived through `server shrink`. A member trusts any node if it has nothing to lose (it was removed
    /// or has not joined yet), or if all members that it knows are unreachable and may have been replaced.
    private func isBelieved(_ peer: Peer, by server: HostedServer) -> Bool {
        server.core.isRemoved || !server.core.hasBeenMember || isMemberNode(peer, of: server) || isForsaken(server)
    }

    private func reportRefusedEnd(of server: HostedServer, from peer: Peer) {
        // Register the cluster in the catalogue again, because the peer has released the cluster's name.
        server.fleet.registeredEpoch = 0
        guard !server.fleet.hasRefusedEnd else { return }
        server.fleet.hasRefusedEnd = true
        log(.endRefused(server.creation.id, toldBy: peer.name))
    }

    /// Returns whether `server` knows no leader, and its cluster has other members whose nodes are all down.
    private func isForsaken(_ server: HostedServer) -> Bool {
        let others = server.core.configuration.members.filter { $0.uid != server.uid }
        return server.core.leader == nil && !others.isEmpty
            && !others.contains { peersByID[$0.nodeID]?.isUp == true }
    }

    /// Returns whether `peer` hosts another member of the cluster, according to the latest or the committed
    /// configuration of `server`.
    func isMemberNode(_ peer: Peer, of server: HostedServer) -> Bool {
        let members = server.core.configuration.members + server.core.committedConfiguration.members
        return members.contains { $0.nodeID == peer.id && $0.uid != server.uid }
    }

    // MARK: Discarding tombstones

    /// Discards the tombstones of deletions that all nodes have acknowledged, both in memory and in the write-ahead
    /// log.
    func forgetDeletions() {
        let progress = peers.filter { $0.id?.isPlaceholder == false }.map(\.fleet.deletions)
        let heard = progress.map(\.heard).min() ?? deletions.nextNumber
        let told = progress.map(\.next).min() ?? deletions.nextNumber
        // Keep each tombstone until the catalogue has released the cluster's name. If the limit forces a tombstone out
        // earlier, queue the release in the registrar.
        let released = founding.usesCatalogue ? registrar.nextDeletion : .max
        for change in deletions.excess(from: released).compactMap(change(forDeleted:)) { registrar.inherit(change) }
        let dropped = deletions.advance(to: now, heard: min(heard, released), told: min(told, released)) { cluster in
            progress.contains { $0.isAwaited(for: cluster) }
        }
        if let dropped { noteDroppedEnd(dropped) }
        engine.settleDeletions(of: deletions.drainSettled())
        warnOfManyDeletions(heard: heard)
    }

    /// Records the deletion time of the latest cluster whose tombstone was discarded before all nodes had acknowledged
    /// it.
    ///
    /// A node that missed such a deletion may return with a member of the deleted cluster, and would never learn of the
    /// deletion. This node therefore rejects members of unknown clusters that were created before that time, unless the
    /// request comes from a leader.
    ///
    /// - Parameter age: how long ago the cluster was deleted.
    private func noteDroppedEnd(_ age: Duration) {
        let time = engine.wallClock &- UInt64(clamping: age.wholeNanoseconds)
        let tombstone = Tombstone(droppedAt: time)
        guard time <= engine.wallClock, let earlier = deletions.noteDropped(at: time, record: tombstone.uid) else {
            return
        }
        if earlier != .none { engine.settleDeletions(of: [earlier]) }
        engine.write(
            .serverDeleted(tombstone.uid, tombstone.clusterID, index: tombstone.index, term: tombstone.term))
    }

    private func warnOfManyDeletions(heard: UInt64) {
        guard deletions.claimWarning() else { return }
        let nodes = peers.filter {
            $0.id?.isPlaceholder == false && $0.fleet.deletions.heard == heard && !$0.isUp
        }
        .map(\.name).sorted()
        log(.manyDeletions(deletions.endCount, limit: configuration.deletionsMax, unheardBy: nodes))
    }

    // MARK: Files
}

import FlotillaConsensus
import FlotillaFleet
import FlotillaStorage
import FlotillaWire

/// How nodes tell each other which clusters were deleted. Every node is told, whether it is known to have had a member
/// or not: the member may have been removed long ago, or its node may be down for weeks.
extension Kernel {
    /// Whether a server was on this node and was deleted or lost.
    package func wasHosted(_ server: ServerUID) -> Bool { lost[server] != nil || deletions.contains(server) }

    /// Remembers the deletion of a server, here and in the write-ahead log.
    func addTombstone(_ tombstone: Tombstone) {
        output.records.append(
            .serverDeleted(tombstone.uid, tombstone.clusterID, index: tombstone.index, term: tombstone.term))
        deletions.add(tombstone, .written, at: now)
    }

    /// Remembers which history a deletion has ended.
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
            // Its last member went on alone after the deletion, and this node has a new member of it.
            if servers[tombstone.clusterID] != nil { deletions.markAlive(tombstone.clusterID) }
        }
        recoverLeftBehind()
    }

    // MARK: Telling other nodes

    /// Tells the other nodes of deletions that they have not confirmed.
    func sendDeletions() {
        for peer in peers where peer.isUp { sendDeletions(to: peer) }
    }

    func sendDeletions(to peer: Peer) {
        guard deletions.endCount > 0, peer.features.confirmsDeletions else { return }
        sendClusterEnds(of: peer.deletions.markDueAsSent(from: deletions, at: now), to: peer)
    }

    /// Tells another node which of some clusters were deleted as a whole.
    ///
    /// - Returns: whether any was.
    @discardableResult
    func sendClusterEnds(of clusters: [ClusterID], to peer: Peer) -> Bool {
        guard deletions.count > 0 else { return false }
        var ends = clusters.compactMap { deletions.end(of: $0) }[...]
        let isAny = !ends.isEmpty
        while !ends.isEmpty {
            send(.clustersDeleted(Array(ends.prefix(Limits.clustersPerPage))), to: peer)
            ends = ends.dropFirst(Limits.clustersPerPage)
        }
        return isAny
    }

    // MARK: Messages from other nodes

    /// Another node says that clusters were deleted. Apart from an entry in its own log, only this message deletes a
    /// server with its cluster.
    func receiveClusterEnds(_ clusters: [PeerMessage.DeletedCluster], from peer: Peer) {
        guard peer.isUp else { return }
        // These collections are nearly always empty.
        let lostClusters = Set(lost.values.compactMap { $0.creation?.clusterID })
        let unreadClusters = Set(lost.values.filter(\.mayComeBack).compactMap { $0.creation?.clusterID })
        let stoppedServers = Dictionary(
            stopped.isEmpty ? [] : stopped.all.map { ($0.creation.clusterID, $0) },
            uniquingKeysWith: { first, _ in first })
        forgetNamesakes(ofDeleted: clusters.map(\.cluster))
        var confirmed: [ClusterID] = []
        for end in clusters {
            if let server = servers[end.cluster] ?? stoppedServers[end.cluster] {
                guard History(of: server.core).accepts(end) else {
                    // The other node need not say this again. It may be to host a new member, and is asked to start one
                    // once its list shows that it has none. So the cluster is not excluded before that.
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
                for member in server.members where member.peer === peer { step(server, .peerDown(member.uid)) }
                // The other node does not host the cluster. If it counted as shared, both would send their lists again
                // and again.
                exclude(server, on: peer)
                clusterEnded(end, server)
                continue
            }
            // Only the log of the unread server tells whether it has gone on alone. The other node repeats this, and
            // the log may be readable then.
            if unreadClusters.contains(end.cluster) { continue }
            if lostClusters.contains(end.cluster) { deleteLostServers(of: end.cluster, end) }
            // Other nodes may still ask for a server that was deleted alone. They are told about the end of the whole
            // cluster then.
            if deletions.lacksEnd(of: end.cluster) {
                addTombstone(
                    Tombstone(uid: .random(using: &random), clusterID: end.cluster, index: end.index, term: end.term))
                rememberHistory(of: end)
            }
            if starts[end.cluster] == nil, !deletions.mayForget(end.cluster) { confirmed.append(end.cluster) }
        }
        if peer.features.confirmsDeletions, !confirmed.isEmpty { send(.deletionsHeard(confirmed), to: peer) }
    }

    /// Whether a server believes a node that says that its cluster was deleted.
    ///
    /// It believes the nodes of members that it knows. Another node may mean an end after which a single member has
    /// gone on alone. Any node is believed by a server that has nothing to lose, since it was removed or has not joined
    /// yet, and by one that can reach none of the members that it knows: others may have replaced them.
    private func isBelieved(_ peer: Peer, by server: HostedServer) -> Bool {
        server.core.isRemoved || !server.core.hasBeenMember || isMemberNode(peer, of: server) || isForsaken(server)
    }

    private func reportRefusedEnd(of server: HostedServer, from peer: Peer) {
        // The other node has released the name.
        server.registeredEpoch = 0
        guard !server.hasRefusedEnd else { return }
        server.hasRefusedEnd = true
        output.events.append(.endRefused(server.creation.id, toldBy: peer.name))
    }

    /// Whether a server has other members and the nodes of all of them are down.
    private func isForsaken(_ server: HostedServer) -> Bool {
        let others = server.core.configuration.members.filter { $0.uid != server.uid }
        return server.core.leader == nil && !others.isEmpty
            && !others.contains { peersByID[$0.nodeID]?.isUp == true }
    }

    /// Whether a node hosts another member of a server's cluster, as far as the server knows.
    func isMemberNode(_ peer: Peer, of server: HostedServer) -> Bool {
        let members = server.core.configuration.members + server.core.committedConfiguration.members
        return members.contains { $0.nodeID == peer.id && $0.uid != server.uid }
    }

    // MARK: Forgetting

    /// Forgets deletions that all nodes have confirmed, here and in the write-ahead log.
    func forgetDeletions() {
        let progress = peers.filter { $0.id?.isStandIn == false }.map(\.deletions)
        let heard = progress.map(\.heard).min() ?? deletions.nextNumber
        let told = progress.map(\.next).min() ?? deletions.nextNumber
        // A deletion stays until the catalogue has released its name. If there are too many, the registrar takes that over.
        let released = founding.usesCatalogue ? registrar.nextDeletion : .max
        for change in deletions.excess(from: released).compactMap(change(forDeleted:)) { registrar.inherit(change) }
        let dropped = deletions.advance(to: now, heard: min(heard, released), told: min(told, released)) { cluster in
            progress.contains { $0.isAwaited(for: cluster) }
        }
        if let dropped { noteDroppedEnd(dropped) }
        output.settledDeletions += deletions.drainSettled()
        warnOfManyDeletions(heard: heard)
    }

    /// Remembers when the last cluster was deleted whose end had to be forgotten too early. A node that has not heard
    /// of such an end may come back with a member, and nobody would tell it. So this node refuses to host members of
    /// unknown clusters that are older than that, unless their leader asks.
    ///
    /// - Parameter age: how long ago the cluster was deleted.
    private func noteDroppedEnd(_ age: Duration) {
        let time = wallClock &- UInt64(clamping: age.wholeNanoseconds)
        let tombstone = Tombstone(droppedAt: time)
        guard time <= wallClock, let earlier = deletions.noteDropped(at: time, record: tombstone.uid) else { return }
        if earlier != .none { output.settledDeletions.append(earlier) }
        output.records.append(
            .serverDeleted(tombstone.uid, tombstone.clusterID, index: tombstone.index, term: tombstone.term))
    }

    private func warnOfManyDeletions(heard: UInt64) {
        guard deletions.claimWarning() else { return }
        let nodes = peers.filter {
            $0.id?.isStandIn == false && $0.deletions.heard == heard && !($0.isUp && $0.features.confirmsDeletions)
        }
        .map(\.name).sorted()
        output.events.append(.manyDeletions(deletions.endCount, limit: configuration.deletionsMax, unheardBy: nodes))
    }

    // MARK: Files

    /// The job that removes the files of a deleted server has ended. If it failed, it is tried again.
    func removalEnded(of server: ServerUID, _ result: Result<StorageOutcome.Value, StorageError>) {
        if case .success = result { deletions.reached(.clean, server) } else { discarded.removalFailed(of: server) }
    }
}

import FlotillaConsensus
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

    /// Reads the deletions that recovery has found in the write-ahead log.
    func recoverDeletions(of node: RecoveredNode) {
        let unfinished = Set(node.deletedDirectories)
        for tombstone in node.tombstones {
            if let time = tombstone.droppedAt {
                if time > droppedEnd.at { droppedEnd = (time, tombstone.uid) }
                continue
            }
            deletions.add(tombstone, unfinished.contains(tombstone.uid) ? .durable : .clean, at: now)
            // Its last member went on alone after the deletion, and this node has a new member of it.
            if serversByCluster[tombstone.clusterID] != nil { deletions.markAlive(tombstone.clusterID) }
        }
        recoverLeftBehind()
    }

    // MARK: Telling other nodes

    /// Tells the other nodes of deletions that they have not confirmed.
    func sendDeletions() {
        guard deletions.endCount > 0 else { return }
        for peer in peers where peer.isUp && peer.deletions.answers {
            sendClusterEnds(of: peer.deletions.takeDue(from: deletions, at: now), to: peer)
        }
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
        var confirmed: [ClusterID] = []
        for end in clusters {
            if let server = serversByCluster[end.cluster] ?? stoppedServers[end.cluster] {
                // The cluster lives, and the other node need not say this again.
                if hasContinued(server, since: end) { confirmed.append(end.cluster) }
                if doubts(server, end, from: peer) { continue }
                // The other node may be to host a new member. It is asked to start one once its list shows that it has
                // none. So the cluster is not excluded before that.
                if hasContinued(server, since: end) { continue }
                guard isBelieved(peer, by: server) else { continue }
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
            }
            if starts[end.cluster] == nil, !deletions.mayForget(end.cluster) { confirmed.append(end.cluster) }
        }
        if peer.deletions.answers, !confirmed.isEmpty { send(.deletionsHeard(confirmed), to: peer) }
    }

    /// Whether a server believes a node that says that its cluster was deleted.
    ///
    /// It believes the nodes of members that it knows. Another node may mean an end after which a single member has
    /// gone on alone. Any node is believed by a server that has nothing to lose, since it was removed or has not joined
    /// yet, and by one that can reach none of the members that it knows: others may have replaced them.
    private func isBelieved(_ peer: Peer, by server: HostedServer) -> Bool {
        server.core.isRemoved || !server.core.hasBeenMember || isMemberNode(peer, of: server) || isForsaken(server)
    }

    /// How long a cluster has to elect a leader that proves that it lives.
    private static let timeToProveLife = Duration.seconds(20)

    /// Whether a server needs more time to find out if its cluster has ended.
    ///
    /// Several members of a cluster may have gone on alone, each without knowing of the others. The end of one's history
    /// is not that of another's, but they may have had the same terms. So a member of a cluster that has gone on alone
    /// campaigns in a later term first. If the cluster lives, its new leader proves that. If not, the other node tells
    /// of the end again, and is believed. While the nodes of too many voters are down, nobody can prove anything.
    private func doubts(_ server: HostedServer, _ end: PeerMessage.DeletedCluster, from peer: Peer) -> Bool {
        guard !server.core.isRemoved, server.core.hasBeenMember,
            server.core.logTerms.lastTerm.rawValue >= RaftServer.termsSkipped,
            server.core.endIndex != end.index || server.core.logTerms.term(at: end.index) != end.term
        else { return false }
        if !server.isStopped {
            var actions = takeScratch()
            server.core.campaign(after: end.term, now: now, actions: &actions)
            perform(&actions, for: server)
            markDirty(server)
        }
        guard !hasContinued(server, since: end) else { return false }
        guard hasMajorityUp(server) else {
            server.doubtedEnd = nil
            return true
        }
        // A voter that is stopped keeps a leader from being elected, too. A node that is only to get a member may have
        // hosted the rival. If this cluster has ended, the nodes of its voters say so as well.
        guard server.core.configuration.voters.contains(where: { $0.nodeID == peer.id }) else { return true }
        if server.isStopped { return false }
        // An end in a later term takes another election.
        let known = server.doubtedEnd.flatMap { $0.term >= end.term ? $0 : nil }
        let doubted = known ?? (term: end.term, since: now)
        server.doubtedEnd = doubted
        return server.core.leader != nil || now < doubted.since + Self.timeToProveLife
    }

    /// Whether the nodes of a majority of the voters are up.
    private func hasMajorityUp(_ server: HostedServer) -> Bool {
        let voters = server.core.configuration.voters
        return 2 * voters.count { $0.nodeID == identity.id || peersByID[$0.nodeID]?.isUp == true } > voters.count
    }

    /// Whether a server has other members and the nodes of all of them are down.
    private func isForsaken(_ server: HostedServer) -> Bool {
        let others = server.core.configuration.members.filter { $0.uid != server.uid }
        return server.core.leader == nil && !others.isEmpty
            && !others.contains { peersByID[$0.nodeID]?.isUp == true }
    }

    /// Whether a server's cluster lives although it is said to have ended: one member has gone on alone since then.
    ///
    /// Going on alone skips many terms, and entries of later terms than the end's are committed. Uncommitted ones prove
    /// nothing: a leader that led for a moment before the end was committed may have left them.
    private func hasContinued(_ server: HostedServer, since end: PeerMessage.DeletedCluster) -> Bool {
        guard server.core.endIndex != end.index else { return false }
        // Nobody can end a cluster without its only voter. So it was the cluster of another member that has gone on alone.
        let voters = server.core.configuration.voters
        if voters.count == 1, voters[0].uid == server.uid { return true }
        let committed = server.core.logTerms.term(at: server.core.commitIndex) ?? .zero
        // After a restart a server may not know yet what is committed, so a gap between terms counts too. A member that
        // has not joined yet has only its leader's term.
        let latest = server.core.hasBeenMember ? server.core.logTerms.lastTerm : server.core.term
        return committed > end.term || latest.rawValue >= end.term.rawValue + RaftServer.termsSkipped / 2
    }

    /// Whether a node hosts another member of a server's cluster, as far as the server knows.
    func isMemberNode(_ peer: Peer, of server: HostedServer) -> Bool {
        let members = server.core.configuration.members + server.core.committedConfiguration.members
        return members.contains { $0.nodeID == peer.id && $0.uid != server.uid }
    }

    // MARK: Forgetting

    /// Forgets deletions that all nodes have confirmed, here and in the write-ahead log.
    func forgetDeletions() {
        retryRemovals()
        let progress = peers.filter { $0.id != nil }.map(\.deletions)
        let heard = progress.map(\.heard).min() ?? deletions.nextNumber
        let told = progress.map(\.next).min() ?? deletions.nextNumber
        let dropped = deletions.advance(to: now, heard: heard, told: told) { cluster in
            progress.contains { $0.isAwaited(for: cluster) }
        }
        if let dropped { noteDroppedEnd(dropped) }
        output.settledDeletions += deletions.takeSettled()
        warnOfManyDeletions(heard: heard)
    }

    /// Remembers when the last cluster was deleted whose end had to be forgotten too early. A node that has not heard
    /// of such an end may come back with a member, and nobody would tell it. So this node refuses to host members of
    /// unknown clusters that are older than that, unless their leader asks.
    ///
    /// - Parameter age: how long ago the cluster was deleted.
    private func noteDroppedEnd(_ age: Duration) {
        let time = wallClock &- UInt64(clamping: age.wholeNanoseconds)
        guard time > droppedEnd.at, time <= wallClock else { return }
        if droppedEnd.record != .none { output.settledDeletions.append(droppedEnd.record) }
        let tombstone = Tombstone(droppedAt: time)
        droppedEnd = (time, tombstone.uid)
        output.records.append(
            .serverDeleted(tombstone.uid, tombstone.clusterID, index: tombstone.index, term: tombstone.term))
    }

    private func warnOfManyDeletions(heard: UInt64) {
        let limit = configuration.deletionsMax
        guard deletions.endCount > limit / 2 else {
            if deletions.endCount < limit / 4 { hasSaidManyDeletions = false }
            return
        }
        guard !hasSaidManyDeletions else { return }
        hasSaidManyDeletions = true
        let nodes = peers.filter { $0.id != nil && $0.deletions.heard == heard && !($0.isUp && $0.deletions.answers) }
            .map(\.name).sorted()
        output.events.append(.manyDeletions(deletions.endCount, limit: limit, unheardBy: nodes))
    }

    // MARK: Files

    /// The job that removes the files of a deleted server has ended. If it failed, it is tried again.
    func removalEnded(of server: ServerUID, _ result: Result<StorageOutcome.Value, StorageError>) {
        if case .success = result { deletions.reached(.clean, server) } else { leftovers.append(server) }
    }

    private func retryRemovals() {
        // Just before `tidyDiscards`, which also runs soon after a disk was full.
        guard !leftovers.isEmpty, nextTidying <= now + .seconds(1) else { return }
        for server in leftovers { start(.removeServer(keeping: nil), of: server, .removal) }
        leftovers = []
    }
}

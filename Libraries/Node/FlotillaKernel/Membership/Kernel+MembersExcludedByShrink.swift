import FlotillaConsensus
import FlotillaFleet
import FlotillaLog
import FlotillaStorage
import FlotillaWire

/// Quarantines the members that a shrink has excluded. The member that continues alone is the
/// *survivor*.
///
/// The excluded members did not agree to the shrink, and may form a majority according to their own logs. If one of
/// them became leader, the cluster would have two histories. Each excluded member is therefore notified when its node
/// reconnects, and is quarantined. Its files are kept.
///
/// The notifying node keeps a tombstone for each excluded member in its write-ahead log, as for a deleted member. The
/// cluster's Raft log is not sufficient, because a snapshot eventually replaces the entries that show the shrink.
///
/// Several members may each have been shrunk independently, and have then excluded one another. A survivor ignores its
/// own exclusion, and an operator decides which history to keep. Each tombstone and message therefore names the
/// survivor, and a member accepts its exclusion only if that survivor is in its own configuration.
extension Kernel {
    /// Returns tombstones for the members that a shrink to the configuration `alone` excludes. Returns no tombstones if
    /// the excluded members could not elect a leader without the surviving member.
    ///
    /// - Parameter possible: The configurations that may have been in effect before the shrink. Each excluded member
    ///   uses the latest configuration in its own log, which can be any of these.
    static func excluded(
        by alone: ClusterConfiguration, _ possible: [ClusterConfiguration], of cluster: ClusterID
    ) -> [Tombstone] {
        var others: [ServerUID] = []
        for member in possible.flatMap(\.members) where alone.member(member.uid) == nil {
            if !others.contains(member.uid) { others.append(member.uid) }
        }
        let haveMost = possible.contains { before in
            before.hasMajority { alone.member($0) == nil }
        }
        guard let survivor = alone.members.first, alone.members.count == 1, others.count > 1 || haveMost else {
            return []
        }
        return others.map { Tombstone(excluded: $0, by: survivor.uid.low, of: cluster) }
    }

    /// Returns tombstones for the members that were excluded by the shrinks in a recovered Raft log. A shrink is
    /// recognized as a configuration change that leaves a single member while removing several other members or a
    /// majority of the voters.
    static func excluded(in log: RecoveredState, of cluster: ClusterID) -> [Tombstone] {
        var found: [Tombstone] = []
        for (place, item) in log.configurations.enumerated().dropFirst() {
            // For a shrink, consider the last two configurations, because the preceding change may have been
            // uncommitted and unknown to other members. An ordinary change is made only after the preceding change is
            // committed.
            let count = log.logTerms.skipsTerms(at: item.index) ? 2 : 1
            let possible = log.configurations[max(0, place - count)..<place].map(\.configuration)
            found += excluded(by: item.configuration, possible, of: cluster).filter { !found.contains($0) }
        }
        return found
    }

    /// Restores each local member's list of the members that its shrink excluded, using the tombstones in the
    /// write-ahead log. Called at startup.
    func recoverExclusions() {
        for (cluster, records) in deletions.excluded {
            guard let server = servers[cluster] else { continue }
            server.fleet.excluded += records.filter {
                $0.survivor == Tombstone.survivor(server.uid.low) && !server.fleet.excluded.contains($0)
            }
        }
    }

    /// Notifies the members that a shrink to `server` has excluded, once the new configuration is committed. Before the
    /// commit, a power failure could undo the shrink, and an excluded member could turn out to be the last intact
    /// member.
    func sendExclusionsOnceCommitted(_ server: HostedServer) {
        if server.core.commitIndex >= server.core.configurationIndex { shrinkIsFinal(of: server) }
    }

    /// Stores tombstones for the members that a pending shrink to `server` has excluded, and notifies the other nodes.
    /// Called when the shrink can no longer be undone.
    func shrinkIsFinal(of server: HostedServer) {
        guard server.fleet.isShrinkPending else { return }
        server.fleet.isShrinkPending = false
        for record in server.fleet.excluded where servers[runningOrStopped: record.uid] == nil {
            // If this node already has a tombstone for the excluded member from an earlier shrink, replace that
            // tombstone. It names the earlier shrink's surviving member, which the excluded member may not recognize.
            if !replaceExclusion(by: record), !wasHosted(record.uid) { addTombstone(record) }
        }
        for peer in peers where peer.isUp { sendExclusions(to: peer) }
    }

    /// Replaces the tombstone of a member that a shrink has excluded with `record`, which names a different surviving
    /// member.
    ///
    /// - Returns: Whether a tombstone was replaced.
    private func replaceExclusion(by record: Tombstone) -> Bool {
        guard deletions.removeExclusion(toReplaceBy: record) else { return false }
        // Release the old tombstone first. Otherwise the write-ahead log would drop the new record.
        engine.settleDeletions(of: [record.uid])
        addTombstone(record)
        return true
    }

    /// Withdraws the exclusions of a shrink when an operator deletes the surviving member `server`. If `server` is
    /// still the cluster's only member, its history ends with the deletion, so the excluded members may continue.
    func releaseExclusions(by server: HostedServer) {
        let cluster = server.creation.clusterID
        guard server.core.configuration.members.allSatisfy({ $0.uid == server.uid }) else { return }
        for record in deletions.excluded[cluster] ?? []
        where record.survivor == Tombstone.survivor(server.uid.low) {
            _ = replaceExclusion(by: Tombstone(excluded: record.uid, by: Tombstone.nobody, of: cluster))
        }
    }

    /// Sends `peer` this node's records of the members that shrinks have excluded, regardless of which nodes host those
    /// members.
    ///
    /// - Parameter cluster: The cluster whose excluded members to send, or `nil` for all clusters.
    func sendExclusions(to peer: Peer, of cluster: ClusterID? = nil) {
        let known = cluster.map { [$0: deletions.excluded[$0] ?? []] } ?? deletions.excluded
        var told = known.sorted { $0.key < $1.key }.flatMap(\.value).map(\.message)
        while !told.isEmpty {
            engine.send(.excluded(Array(told.prefix(Limits.clustersPerPage))), to: peer)
            told.removeFirst(min(Limits.clustersPerPage, told.count))
        }
    }

    /// Handles a report from `peer` that a shrink has excluded members. A local member accepts its exclusion, and is
    /// quarantined, only if the shrink's surviving member is in its configuration.
    func receiveExclusions(_ told: [PeerMessage.Exclusion], from peer: Peer) {
        guard peer.isUp else { return }
        var clusters: Set<ClusterID> = []
        for entry in told where servers.awaitingQuarantine[entry.server] == nil {
            guard let server = servers[runningOrStopped: entry.server], server.creation.clusterID == entry.cluster,
                hasMember(entry.survivor, server)
            else { continue }
            servers.scheduleQuarantine(of: server, reportedBy: peer.name)
            clusters.insert(entry.cluster)
        }
        guard !clusters.isEmpty else { return }
        quarantineExcluded()
        passOn(told.filter { clusters.contains($0.cluster) })
    }

    /// Returns whether the surviving member of a shrink is in the configuration of `server`. If `server` has removed or
    /// excluded that member, the cluster of `server` has continued without it.
    private func hasMember(_ survivor: UInt64, _ server: HostedServer) -> Bool {
        let latest = server.core.configuration.members
        // Also look for the surviving member in the committed configuration, because its removal may be uncommitted.
        // First rule out the members that a shrink to `server` has excluded: after a restart, `server` may not know yet
        // that this shrink is committed, so its committed configuration may still list them.
        guard latest.count > 1, !server.fleet.excluded.contains(where: { Tombstone.survivor($0.uid.low) == survivor })
        else { return false }
        return (latest + server.core.committedConfiguration.members).contains {
            Tombstone.survivor($0.uid.low) == survivor
        }
    }

    /// Quarantines the local members that a shrink has excluded, except for members whose segments a job is still
    /// writing. An excluded member may have entries that no other member has, so its entries must be flushed from the
    /// write-ahead log to segments.
    func quarantineExcluded() {
        for (uid, node) in servers.awaitingQuarantine.sorted(by: { $0.key < $1.key }) {
            let server = servers[runningOrStopped: uid]
            guard server?.log.work.isWritingSegments != true else { continue }
            servers.endWaitForQuarantine(of: uid)
            // The member may have been deleted since its exclusion was reported.
            if let server { quarantine(server, excludedBy: node) }
        }
    }

    private func quarantine(_ server: HostedServer, excludedBy node: NodeName) {
        let error = FlotillaError(
            .halted, "\(server.creation.id) was excluded when the member on \(node) recovered from quorum loss")
        let isFlushing = engine.startFinalFlush(of: server, because: error)
        remove(server, because: error)
        servers.insert(lost: LostServer(uid: server.uid, creation: server.creation, corruption: nil))
        // Record the member as `lost` only after its final flush has succeeded, because recovery ignores the
        // write-ahead log entries of a `lost` member. If the node restarts before then, the member runs until it is
        // notified of its exclusion again.
        if !isFlushing { engine.write(.serverLost(server.uid)) }
        log(.serverExcluded(server.creation.id, by: node))
        engine.releaseLogFiles()
    }

    /// Forwards the news of a shrink to the other excluded members. The node that sent the news may be unable to reach
    /// those members, and they may form a majority of the old configuration.
    private func passOn(_ told: [PeerMessage.Exclusion]) {
        for entry in told where servers[runningOrStopped: entry.server] == nil && !wasHosted(entry.server) {
            addTombstone(Tombstone(excluded: entry.server, by: entry.survivor, of: entry.cluster))
        }
        for peer in peers where peer.isUp { sendExclusions(to: peer) }
    }

    /// Returns whether the remote member in `belief` belongs to a different history of the cluster than `server`, as a
    /// result of independent shrinks. Such a member must be ignored, because `server` does not know the member and
    /// would tell it that it was removed.
    package func hasOtherHistory(_ belief: PeerMessage.Leaderships.Cluster, than server: HostedServer) -> Bool {
        if belief.history != nil, History(of: server.core).isRival(belief) { return true }
        // Do not ignore a remote member that was excluded by a shrink to `server`. The remote member must be told that
        // it was removed, because nodes of the first release understand no other notice of a shrink.
        guard !server.fleet.excluded.isEmpty, !server.fleet.excluded.contains(where: { $0.uid == belief.server })
        else {
            return false
        }
        // If the configuration has not changed since a shrink made `server` the only member, no member has been added
        // or removed since the shrink. An unknown remote member must then belong to a diverged copy of the cluster.
        let isStillAlone =
            server.core.configuration.member(server.uid) != nil
            && server.core.logTerms.skipsTerms(at: server.core.configurationIndex)
        return isStillAlone || server.fleet.excluded.contains { $0.uid == belief.leader }
    }

    /// Ignores the members that a shrink has excluded, except for their vote requests, and tells them of the shrink.
    package func admit(
        _ message: ConsensusMessage, from sender: ServerUID, on peer: Peer, for server: HostedServer
    ) -> Bool {
        guard let record = server.fleet.excluded.last(where: { $0.uid == sender }) else { return true }
        if !server.fleet.isShrinkPending { engine.send(.excluded([record.message]), to: peer) }
        return if case .voteRequest = message { true } else { false }
    }
}

extension Tombstone {
    /// The bit of `term` that marks the tombstone of a member that a shrink has excluded. The lower bits of `term` then
    /// hold the low bits of the surviving member's UID.
    private static let exclusionBit: UInt64 = 1 << 61

    /// Returns the shortened ID with which tombstones and messages identify the surviving member of a shrink.
    ///
    /// - Parameter low: The lower half of the surviving member's UID.
    static func survivor(_ low: UInt64) -> UInt64 { low & (exclusionBit - 1) }

    /// The value of `survivor` after the surviving member of a shrink was deleted. The value matches no member, so the
    /// exclusion has no effect.
    static let nobody: UInt64 = 0

    /// Creates the tombstone of a member on another node that a shrink has excluded.
    init(excluded uid: ServerUID, by survivor: UInt64, of cluster: ClusterID) {
        self.init(
            uid: uid, clusterID: cluster, index: .zero, term: Term(Self.exclusionBit | Self.survivor(survivor)))
    }

    /// Whether this tombstone represents a member on another node that a shrink has excluded.
    var isExcluded: Bool { index == .zero && term.rawValue >= Self.exclusionBit }

    /// The shortened ID of the surviving member of the shrink that excluded this tombstone's member.
    var survivor: UInt64 { Self.survivor(term.rawValue) }

    /// The message that informs other nodes that a shrink has excluded this tombstone's member.
    var message: PeerMessage.Exclusion {
        PeerMessage.Exclusion(cluster: clusterID, server: uid, survivor: survivor)
    }
}

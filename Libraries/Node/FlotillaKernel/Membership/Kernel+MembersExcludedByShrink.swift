import FlotillaConsensus
import FlotillaLog
import FlotillaStorage
import FlotillaWire

/// Members that were left out when another one was made the only member (`shrink`). They were not asked, and by their
/// own logs they may be a majority: if one of them led, the cluster would have two histories. So they are told when
/// they come back, and quarantined. Their files stay.
///
/// The node that tells them has a record of each in its write-ahead log, like that of a deleted server. The log of the
/// cluster shows them only until a snapshot replaces its beginning.
///
/// Several members may have gone on alone, each without knowing of the others. Then each was left behind by the others.
/// It does not believe that, and an operator decides whose history stays. So each record and message names the member
/// that has gone on, and only those believe it that count this one among their members.
extension Kernel {
    /// The records of the members that are left behind when another one goes on alone. There are none if the others
    /// could elect no leader without it.
    ///
    /// - Parameter possible: the configurations from before that. Each of the others goes by the latest one in its own
    ///   log, which may be any of them.
    static func leftBehind(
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
        return others.map { Tombstone(leftBehind: $0, by: survivor.uid.low, of: cluster) }
    }

    /// The records of the members that a log shows to have been left behind. Only a shrink leaves a single member while
    /// it takes out several others, or most of the votes.
    static func leftBehind(in log: RecoveredState, of cluster: ClusterID) -> [Tombstone] {
        var found: [Tombstone] = []
        for (place, item) in log.configurations.enumerated().dropFirst() {
            // The change before a shrink may not have been committed, so that others go by the configuration before that.
            // An ordinary change always waits for the one before.
            let count = skipsTerms(log.logTerms, at: item.index) ? 2 : 1
            let possible = log.configurations[max(0, place - count)..<place].map(\.configuration)
            found += leftBehind(by: item.configuration, possible, of: cluster).filter { !found.contains($0) }
        }
        return found
    }

    /// Whether the term of an entry is so much later than that of the entry before as only a shrink makes it. Shrinks by
    /// earlier releases did not.
    static func skipsTerms(_ terms: LogTerms, at index: LogIndex) -> Bool {
        guard index > .zero, let term = terms.term(at: index), let before = terms.term(at: index.previous) else {
            return false
        }
        return term.rawValue >= before.rawValue + RaftServer.termsSkipped
    }

    /// Adds the members that the write-ahead log says were left behind by servers of this node, after a restart.
    func recoverLeftBehind() {
        for (cluster, records) in deletions.leftBehind {
            guard let server = servers[cluster] else { continue }
            server.leftBehind += records.filter {
                $0.survivor == Tombstone.survivor(server.uid.low) && !server.leftBehind.contains($0)
            }
        }
    }

    /// Tells the members left behind by a server once its new configuration is committed. Until then a power failure
    /// may undo the shrink, and one of them may turn out to be the last intact member.
    func sendLeftBehindOnceCommitted(_ server: HostedServer) {
        if server.core.commitIndex >= server.core.configurationIndex { shrinkIsFinal(of: server) }
    }

    /// Nothing can undo the shrink of a server any more, if there was one: now the members left behind are told.
    func shrinkIsFinal(of server: HostedServer) {
        guard server.isShrinkPending else { return }
        server.isShrinkPending = false
        for record in server.leftBehind where hosted(record.uid) == nil {
            // An earlier member of this node may have left it behind, too. It does not believe that one.
            if !replaceLeftBehind(by: record), !wasHosted(record.uid) { addTombstone(record) }
        }
        for peer in peers where peer.isUp { sendLeftBehind(to: peer) }
    }

    /// Replaces the record of a member that was left behind by one with another survivor.
    ///
    /// - Returns: whether there was one to replace.
    private func replaceLeftBehind(by record: Tombstone) -> Bool {
        guard deletions.removeLeftBehind(toReplaceBy: record) else { return false }
        // Otherwise the log would drop the new record.
        output.settledDeletions.append(record.uid)
        addTombstone(record)
        return true
    }

    /// An operator deletes a server. If it has gone on alone and is still the only member, its history ends with it, and
    /// the members that it has left behind may go on.
    func releaseLeftBehind(by server: HostedServer) {
        let cluster = server.creation.clusterID
        guard server.core.configuration.members.allSatisfy({ $0.uid == server.uid }) else { return }
        for record in deletions.leftBehind[cluster] ?? []
        where record.survivor == Tombstone.survivor(server.uid.low) {
            _ = replaceLeftBehind(by: Tombstone(leftBehind: record.uid, by: Tombstone.nobody, of: cluster))
        }
    }

    /// Tells another node which servers were left behind, as this node remembers. They may be on any node.
    ///
    /// - Parameter cluster: the cluster of these servers; `nil` for all clusters.
    func sendLeftBehind(to peer: Peer, of cluster: ClusterID? = nil) {
        let known = cluster.map { [$0: deletions.leftBehind[$0] ?? []] } ?? deletions.leftBehind
        var told = known.sorted { $0.key < $1.key }.flatMap(\.value).map(\.message)
        while !told.isEmpty {
            send(.leftBehind(Array(told.prefix(Limits.clustersPerPage))), to: peer)
            told.removeFirst(min(Limits.clustersPerPage, told.count))
        }
    }

    /// Another node says that servers of this node were left behind. A server believes that if it counts the member that
    /// has gone on alone among its own.
    func receiveLeftBehind(_ told: [PeerMessage.LeftBehind], from peer: Peer) {
        guard peer.isUp else { return }
        var clusters: Set<ClusterID> = []
        for entry in told where leftBehindHere[entry.server] == nil {
            guard let server = hosted(entry.server), server.creation.clusterID == entry.cluster,
                hasMember(entry.survivor, server)
            else { continue }
            leftBehindHere[entry.server] = peer.name
            clusters.insert(entry.cluster)
        }
        guard !clusters.isEmpty else { return }
        quarantineLeftBehind()
        passOn(told.filter { clusters.contains($0.cluster) })
    }

    /// Whether a server counts another one among its members. If it has removed that one, or left it behind, its cluster has
    /// gone on without that one.
    private func hasMember(_ survivor: UInt64, _ server: HostedServer) -> Bool {
        let latest = server.core.configuration.members
        // A removal may not be committed yet. After a restart a server may not know yet that its own shrink is.
        guard latest.count > 1, !server.leftBehind.contains(where: { Tombstone.survivor($0.uid.low) == survivor })
        else { return false }
        return (latest + server.core.committedConfiguration.members).contains {
            Tombstone.survivor($0.uid.low) == survivor
        }
    }

    /// Quarantines the servers that were left behind, as soon as no other job writes their segments: a server may have
    /// entries that no other member has, and those that only the log files have must be flushed.
    func quarantineLeftBehind() {
        for (uid, node) in leftBehindHere.sorted(by: { $0.key < $1.key }) {
            let server = hosted(uid)
            guard server?.log.work.isWritingSegments != true else { continue }
            leftBehindHere[uid] = nil
            // It may have been deleted since.
            if let server { quarantine(server, leftBehindBy: node) }
        }
    }

    private func quarantine(_ server: HostedServer, leftBehindBy node: NodeName) {
        let error = FlotillaError(
            .halted, "\(server.creation.id) was excluded when the member on \(node) recovered from quorum loss")
        let isFlushing = logs.startFinalFlush(of: server, because: error)
        remove(server, because: error)
        lost[server.uid] = LostServer(uid: server.uid, creation: server.creation, damage: nil)
        // After a restart nothing reads the entries of a server that the log calls lost. So the log says that only once
        // the flush has succeeded. If the node is restarted before, the server runs again until it is told again.
        if !isFlushing { output.records.append(.serverLost(server.uid)) }
        output.events.append(.serverLeftBehind(server.creation.id, by: node))
        logs.releaseLogFiles()
    }

    /// Tells the other members that were left behind, too. The node that has told this one may not reach them, and they
    /// may be a majority of the old members.
    private func passOn(_ told: [PeerMessage.LeftBehind]) {
        for entry in told where hosted(entry.server) == nil && !wasHosted(entry.server) {
            addTombstone(Tombstone(leftBehind: entry.server, by: entry.survivor, of: entry.cluster))
        }
        for peer in peers where peer.isUp { sendLeftBehind(to: peer) }
    }
}

extension Tombstone {
    /// In the record of a member that was left behind, `term` has this bit, and below it the lowest bits of the UID of
    /// the member that has gone on alone.
    private static let leftBehindBit: UInt64 = 1 << 61

    /// The bits by which records and messages name the member that has gone on alone.
    ///
    /// - Parameter low: the lower half of its UID.
    static func survivor(_ low: UInt64) -> UInt64 { low & (leftBehindBit - 1) }

    /// Stands for a survivor that was deleted. No server has such a member.
    static let nobody: UInt64 = 0

    /// The record of a member on another node that was left behind.
    init(leftBehind uid: ServerUID, by survivor: UInt64, of cluster: ClusterID) {
        self.init(
            uid: uid, clusterID: cluster, index: .zero, term: Term(Self.leftBehindBit | Self.survivor(survivor)))
    }

    /// Whether it stands for a member on another node that was left behind.
    var isLeftBehind: Bool { index == .zero && term.rawValue >= Self.leftBehindBit }

    /// The member that has left it behind.
    var survivor: UInt64 { Self.survivor(term.rawValue) }

    /// What other nodes are told of a member that was left behind.
    var message: PeerMessage.LeftBehind {
        PeerMessage.LeftBehind(cluster: clusterID, server: uid, survivor: survivor)
    }
}

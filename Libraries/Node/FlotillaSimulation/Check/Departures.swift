import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire

/// Checks that a member is deleted only with its whole cluster, or on an operator's request. In particular, a member
/// must not be deleted because some node does not know the cluster. The check uses the latest configuration that any
/// member has known to be committed.
struct Departures {
    /// Each cluster's latest committed configuration, with the index that follows the configuration's entry. The index
    /// is zero while nothing is committed.
    private var members: [ClusterID: (index: LogIndex, configuration: ClusterConfiguration)] = [:]
    /// The members that their nodes have marked as `lost`. Deleting such a member is never a violation, because the
    /// leader replaces the member. This holds even if the membership change that replaces the member is later rolled
    /// back.
    private var lost: Set<ServerUID> = []
    /// The clusters in which an operator may delete any individual member.
    private var permitted: Set<ClusterID> = []
    /// The individual members that an operator may delete. The other members of their clusters must remain.
    private var condemned: Set<ServerUID> = []
    /// The clusters that `server shrink` has split into several histories, of which the operator keeps one. No voter of
    /// the kept history has a corrupted disk, so none of those voters may become `lost`.
    private var kept: Set<ClusterID> = []

    /// Records a member's committed configuration if it is newer than the recorded configuration.
    mutating func note(_ server: HostedServer) {
        // Allow the deletion of catalogue members, because the fleet can replace the whole catalogue with a new
        // catalogue that it builds from the cluster names on all nodes.
        if server.isCatalogue { permit(server.creation.clusterID) }
        // Two attempts to start the same cluster may have different initial members. Use index zero while nothing is
        // committed, so that the configuration of an attempt that has committed an entry takes precedence.
        let index = server.core.commitIndex > .zero ? server.core.committedConfigurationIndex.next : .zero
        if let known = members[server.creation.clusterID], known.index >= index { return }
        members[server.creation.clusterID] = (index, server.core.committedConfiguration)
    }

    /// Allows any individual member of a cluster to be deleted. Called before an operator deletes such members.
    mutating func permit(_ cluster: ClusterID) { permitted.insert(cluster) }

    /// Allows one member to be deleted. Called before an operator deletes that member.
    mutating func permit(_ server: ServerUID) { condemned.insert(server) }

    /// Records that `server shrink` has split a cluster into several histories, of which an operator keeps one. Contact
    /// with a discarded history must not cause the kept history's voters to become `lost`.
    mutating func keep(_ cluster: ClusterID) { kept.insert(cluster) }

    /// Returns whether a member is a voter in the cluster's latest committed configuration. If `server shrink` has
    /// split the cluster, the histories that the operator discards are ignored.
    func isVoter(_ server: ServerUID, of cluster: ClusterID) -> Bool {
        members[cluster]?.configuration.isVoter(server) ?? false
    }

    /// Returns whether deleting a member would be a violation: the member is in the committed configuration, is not
    /// `lost`, and no operator is deleting it.
    func mustStay(_ server: ServerUID, in cluster: ClusterID) -> Bool {
        members[cluster]?.configuration.member(server) != nil && !permitted.contains(cluster) && !lost.contains(server)
            && !condemned.contains(server)
    }

    /// Discards a cluster's recorded configuration, because the cluster continues with a forced configuration that its
    /// former members did not commit.
    mutating func forget(_ cluster: ClusterID) { members[cluster] = nil }

    /// Checks a write-ahead log record that deletes a member or marks it as `lost`.
    ///
    /// - Parameter wasWhole: Returns whether the checker has seen the member running since its node last started.
    mutating func check(_ record: WALRecord, on host: Int, wasWhole: (ServerUID) -> Bool) throws(Violation) {
        switch record {
        case .serverLost(let uid):
            lost.insert(uid)
            guard !condemned.contains(uid), kept.contains(where: { isVoter(uid, of: $0) }) else { return }
            throw Violation(
                .durability, "n\(host + 1) gives up server \(uid), a member of the history that its operator keeps")
        case .serverDeleted(let uid, let cluster, index: .zero, term: Tombstone.serverOnly):
            guard mustStay(uid, in: cluster), wasWhole(uid) else { return }
            throw Violation(
                .durability, "n\(host + 1) deletes server \(uid), a member of a cluster that nobody has ended")
        default: break
        }
    }
}

import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire

/// Checks that a member is deleted only with its whole cluster, or on an operator's request. In particular, it must not
/// be deleted because some node does not know its cluster. Membership follows the latest configuration that any server
/// has known to be committed.
struct Departures {
    /// Each cluster's configuration, with the index after its entry. The index is zero while nothing is committed.
    private var members: [ClusterID: (index: LogIndex, configuration: ClusterConfiguration)] = [:]
    /// Servers that their nodes have recorded as lost. Other servers replace them, and a replacement may be undone.
    private var lost: Set<ServerUID> = []
    /// The clusters in which an operator deletes individual servers.
    private var permitted: Set<ClusterID> = []
    /// Servers that an operator deletes, while the rest of their clusters must stay.
    private var condemned: Set<ServerUID> = []
    /// Clusters whose rival histories were given up. None of their members has a damaged disk.
    private var kept: Set<ClusterID> = []

    /// Records a server's committed configuration, if it is newer than the known one.
    mutating func note(_ server: HostedServer) {
        // A census replaces a whole catalogue.
        if server.isCatalogue { permit(server.creation.clusterID) }
        // Two attempts to start a cluster may have different initial members. The one that commits something counts.
        let index = server.core.commitIndex > .zero ? server.core.committedConfigurationIndex.next : .zero
        if let known = members[server.creation.clusterID], known.index >= index { return }
        members[server.creation.clusterID] = (index, server.core.committedConfiguration)
    }

    /// An operator is about to delete individual servers of a cluster.
    mutating func permit(_ cluster: ClusterID) { permitted.insert(cluster) }

    /// An operator is about to delete one server.
    mutating func permit(_ server: ServerUID) { condemned.insert(server) }

    /// An operator keeps one of several histories of a cluster. Its members must not be lost to a rival history.
    mutating func keep(_ cluster: ClusterID) { kept.insert(cluster) }

    /// Whether a server is a voter in the kept history of its cluster.
    func isVoter(_ server: ServerUID, of cluster: ClusterID) -> Bool {
        members[cluster]?.configuration.isVoter(server) ?? false
    }

    /// Whether a server is a member that is not lost, and that no operator deletes.
    func mustStay(_ server: ServerUID, in cluster: ClusterID) -> Bool {
        members[cluster]?.configuration.member(server) != nil && !permitted.contains(cluster) && !lost.contains(server)
            && !condemned.contains(server)
    }

    /// Forgets a cluster's members, because it continues with a configuration that they did not commit.
    mutating func forget(_ cluster: ClusterID) { members[cluster] = nil }

    /// Checks a record that a node writes about one of its servers.
    ///
    /// - Parameter wasWhole: whether the checker has seen a server running since its node started.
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

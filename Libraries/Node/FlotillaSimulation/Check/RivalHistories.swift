import FlotillaWire

/// The histories of members that `server shrink` has split from their clusters, other than the history that the
/// operator keeps. Each of these rival histories needs its own `ClusterTruth`, although they share a cluster ID and
/// often use the same terms.
struct RivalHistories {
    private var all: [(server: ServerUID, cluster: ClusterID, truth: ClusterTruth)] = []

    /// Records that a member has split from its cluster and continues with its own history.
    mutating func add(_ server: ServerUID, of cluster: ClusterID, _ truth: ClusterTruth) {
        all.append((server, cluster, truth))
    }

    /// Returns the record of the rival history to which the member belongs, or `nil` if the member belongs to its
    /// cluster's main history.
    func truth(of server: ServerUID) -> ClusterTruth? { all.first { $0.server == server }?.truth }

    /// Returns whether `server shrink` has split the cluster into more than one history.
    func hasAny(of cluster: ClusterID) -> Bool { all.contains { $0.cluster == cluster } }

    /// Returns whether a member of any rival history of the cluster has been a candidate in `term`. Members of other
    /// histories can learn of that term.
    func hasCampaign(in term: Term, of cluster: ClusterID) -> Bool {
        all.contains { $0.cluster == cluster && $0.truth.hasCampaign(in: term) }
    }

    /// Returns the rival history that contains the cluster's deletion entry at this index and term, if there is one.
    func truth(of cluster: ClusterID, endingAt index: LogIndex, in term: Term) -> ClusterTruth? {
        all.first { $0.cluster == cluster && $0.truth.hasEnd(at: index, in: term) }?.truth
    }
}

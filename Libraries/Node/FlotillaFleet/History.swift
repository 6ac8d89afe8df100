import FlotillaConsensus
import FlotillaWire

/// Decides whether a message about a cluster applies to the same lineage (*history*) of the cluster as a given member.
///
/// A shrink (recovery from quorum loss) keeps the cluster ID, so one cluster can split into rival histories. Each
/// shrink therefore writes a new `HistoryID` into the configuration. If either side has no history ID, `TermRules`
/// decides instead.
package struct History {
    /// The actions that a leader may take against a replica that is not in its configuration.
    package enum Authority: Comparable {
        case none
        /// The leader may allow the replica's node to delete the replica, provided that the replica already knows of
        /// its removal.
        case release
        /// In addition to `release`, the leader may notify the replica that it has been removed.
        case remove
    }

    private let server: RaftServer

    package init(of server: RaftServer) { self.server = server }

    package var id: HistoryID? { server.historyID }

    /// Whether the cluster was shrunk (recovered from quorum loss) by an older release that did not assign an ID to the
    /// recovery. The cluster's leader must then generate that `HistoryID`.
    package var needsIdentity: Bool { id == nil && TermRules.followsShrink(server.term) }

    /// Whether a reported cluster deletion carries the same history ID as this member. A history ID identifies one
    /// recovery from quorum loss, so a match proves that the deletion applies to this member.
    package func isNamed(by end: PeerMessage.DeletedCluster) -> Bool { id != nil && id == end.history }

    /// Whether this member may be deleted because of a cluster deletion that another node reports.
    package func accepts(_ end: PeerMessage.DeletedCluster) -> Bool {
        let isSame = Self.compare(id, end.history)
        if isSame != false, server.endIndex == end.index, server.logTerms.term(at: end.index) == end.term {
            return true
        }
        // Reject the deletion if this member has committed entries from a later term. This check also covers shrinks by
        // release 0.1, which did not skip terms.
        guard server.logTerms.term(at: server.commitIndex) ?? .zero <= end.term else { return false }
        // A member that was already removed from the cluster can always be deleted safely.
        return server.isRemoved || isSame ?? TermRules.accepts(end, by: server)
    }

    /// Returns the actions that this member, as leader, may take against a replica that reports having no leader.
    package func authority(over stray: Stray) -> Authority {
        guard stray.term <= server.term else { return .none }
        guard let isSame = Self.compare(id, stray.history) else {
            return TermRules.authority(over: stray.term, in: server.term)
        }
        return isSame ? .remove : .none
    }

    /// Whether another replica of the cluster descends from a different shrink (recovery from quorum loss) than this
    /// member, and so must never be notified of its removal. A replica that has been through fewer shrinks is not such
    /// a rival, because this member's log may be a continuation of that replica's log.
    package func isRival(_ other: PeerMessage.Leaderships.Cluster) -> Bool {
        Self.compare(id, other.history) == false && server.configuration.member(other.server) == nil
            && !TermRules.isShrinkBetween(other.term, server.term)
    }

    /// Whether an invitation to join a cluster remains valid despite a recorded deletion of that cluster. That is the
    /// case if the inviting leader continues the cluster after a shrink (recovery from quorum loss) to which the
    /// deletion does not apply.
    package static func outlives(
        _ invitation: PeerMessage.StartServer.Joining?, _ end: PeerMessage.DeletedCluster
    ) -> Bool {
        guard let invitation, invitation.term > .zero else { return false }
        return compare(invitation.history, end.history).map(!) ?? TermRules.outlives(invitation.term, end)
    }

    /// Returns whether two history IDs are equal, or `nil` if either is missing.
    private static func compare(_ left: HistoryID?, _ right: HistoryID?) -> Bool? {
        left == nil || right == nil ? nil : left == right
    }
}

/// The rules of release 0.4, which recognise a shrink by the large jump in the term instead of by a history ID.
///
/// The rules apply to clusters that were never shrunk, and to all clusters below `FormatLevel.histories`. Stored data
/// relies on them, so they must not change.
private enum TermRules {
    static func followsShrink(_ term: Term) -> Bool { term.rawValue >= RaftServer.termsSkipped }

    static func isShrinkBetween(_ earlier: Term, _ later: Term) -> Bool {
        later.rawValue >= earlier.rawValue + RaftServer.termsSkipped / 2
    }

    /// Whether a member accepts a reported cluster deletion that is not in its own log. A member rejects such a
    /// deletion if its cluster has been shrunk or if it is the only voter.
    static func accepts(_ end: PeerMessage.DeletedCluster, by server: RaftServer) -> Bool {
        guard server.hasBeenMember else { return !isShrinkBetween(end.term, server.term) }
        return !followsShrink(server.lastTerm) && server.configuration.voters.map(\.uid) != [server.uid]
    }

    /// Returns the actions that a leader in term `own` may take against a leaderless replica in term `stray`. If two
    /// members were separately forced to continue alone after a quorum loss, the two resulting clusters have similar
    /// terms, and neither cluster may remove the other's members.
    static func authority(over stray: Term, in own: Term) -> History.Authority {
        isShrinkBetween(stray, own) ? .none : followsShrink(stray) ? .release : .remove
    }

    /// Whether a leader in `term` is unaffected by a cluster deletion. A term later than the deletion's term, or a term
    /// that results from a shrink, indicates that the cluster was shrunk before the leader learned of the deletion.
    static func outlives(_ term: Term, _ end: PeerMessage.DeletedCluster) -> Bool {
        term > end.term || followsShrink(term)
    }
}

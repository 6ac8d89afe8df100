import FlotillaConsensus
import FlotillaWire

/// Decides whether a message about a cluster concerns the history of one server.
///
/// A shrink keeps the cluster ID, so one cluster can have rival histories. Each shrink therefore writes a `HistoryID` into
/// the configuration. If either side has no identity, `TermRules` decides instead.
package struct History {
    /// What a leader may do about a server that its configuration does not name.
    package enum Authority: Comparable {
        case none
        /// It may let the server's node delete the server, provided that the server already knows of its removal.
        case release
        /// It may also tell the server that it was removed.
        case remove
    }

    private let server: RaftServer

    package init(of server: RaftServer) { self.server = server }

    /// `nil` while the server has not joined, because its log may still end before the latest shrink.
    package var id: HistoryID? { server.hasBeenMember ? server.configuration.history : nil }

    /// Whether an earlier release has shrunk the cluster, so that its leader must draw an identity.
    package var needsIdentity: Bool { id == nil && TermRules.followsShrink(server.term) }

    /// Whether the identities prove that a deletion concerns this history.
    package func isNamed(by end: PeerMessage.DeletedCluster) -> Bool { id != nil && id == end.history }

    /// Whether the server may be deleted because of a deletion that another node reports.
    package func accepts(_ end: PeerMessage.DeletedCluster) -> Bool {
        let isSame = Self.compare(id, end.history)
        if isSame != false, server.endIndex == end.index, server.logTerms.term(at: end.index) == end.term {
            return true
        }
        // Shrinks of release 0.1 skipped no terms.
        guard server.logTerms.term(at: server.commitIndex) ?? .zero <= end.term else { return false }
        // A removed server has nothing to lose.
        return server.isRemoved || isSame ?? TermRules.accepts(end, by: server)
    }

    /// What the server, as a leader, may do about a server without a leader.
    package func authority(over stray: Stray) -> Authority {
        guard stray.term <= server.term else { return .none }
        guard let isSame = Self.compare(id, stray.history) else {
            return TermRules.authority(over: stray.term, in: server.term)
        }
        return isSame ? .remove : .none
    }

    /// Whether another server belongs to a rival history, and so must never be told that it was removed. A history that
    /// has had fewer shrinks is no rival, because this history may continue it.
    package func isRival(_ other: PeerMessage.Leaderships.Cluster) -> Bool {
        Self.compare(id, other.history) == false && server.configuration.member(other.server) == nil
            && !TermRules.isShrinkBetween(other.term, server.term)
    }

    /// Whether an invitation comes from the leader of a history that a deletion has not ended.
    package static func outlives(
        _ invitation: PeerMessage.StartServer.Joining?, _ end: PeerMessage.DeletedCluster
    ) -> Bool {
        guard let invitation, invitation.term > .zero else { return false }
        return compare(invitation.history, end.history).map(!) ?? TermRules.outlives(invitation.term, end)
    }

    /// Whether two identities are equal; `nil` if either is missing.
    private static func compare(_ left: HistoryID?, _ right: HistoryID?) -> Bool? {
        left == nil || right == nil ? nil : left == right
    }
}

/// The rules of release 0.4, which recognise a shrink by the terms that it skips. They apply to clusters that were never
/// shrunk, and to all clusters below `FormatLevel.histories`. Stored data relies on them, so they must not change.
private enum TermRules {
    static func followsShrink(_ term: Term) -> Bool { term.rawValue >= RaftServer.termsSkipped }

    static func isShrinkBetween(_ earlier: Term, _ later: Term) -> Bool {
        later.rawValue >= earlier.rawValue + RaftServer.termsSkipped / 2
    }

    /// After a shrink, and as the only voter, a member accepts only a deletion that is in its own log.
    static func accepts(_ end: PeerMessage.DeletedCluster, by server: RaftServer) -> Bool {
        guard server.hasBeenMember else { return !isShrinkBetween(end.term, server.term) }
        return !followsShrink(server.lastTerm) && server.configuration.voters.map(\.uid) != [server.uid]
    }

    /// Two survivors that were each shrunk have similar terms, and neither may remove the other's members.
    static func authority(over stray: Term, in own: Term) -> History.Authority {
        isShrinkBetween(stray, own) ? .none : followsShrink(stray) ? .release : .remove
    }

    /// A later term shows that a member was shrunk before it heard of the deletion.
    static func outlives(_ term: Term, _ end: PeerMessage.DeletedCluster) -> Bool {
        term > end.term || followsShrink(term)
    }
}

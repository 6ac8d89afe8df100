/// The Raft role of a member in its current term.
@usableFromInline
package enum Role: Equatable, Hashable, Sendable {
    /// The member accepts entries from a leader, or waits for a leader to be elected.
    case follower
    /// The member is requesting pre-votes, and has not yet incremented its term (Ongaro 2014, section 9.6).
    case preCandidate
    /// The member is requesting votes in its current term.
    case candidate
    /// The member is the leader of its current term.
    case leader
}

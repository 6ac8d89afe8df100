import NIOCore

/// A Raft message from one member of a cluster to another.
///
/// An `appendEntries` value does not contain its entries, because the consensus core knows only their indexes and
/// terms. The caller of `encodeFrame` appends the encoded entries.
package enum ConsensusMessage: Equatable, Sendable {
    case appendEntries(AppendEntries)
    case appendReply(AppendReply)
    case commitNotice(CommitNotice)
    case voteRequest(VoteRequest)
    case voteReply(VoteReply)
    case readRound(ReadRound)
    case readRoundReply(ReadRound)
    case readIndexRequest(ReadIndexRequest)
    case readIndexReply(ReadIndexReply)
    case timeoutNow(TimeoutNow)
    case removed(Removed)
    case installSnapshot(InstallSnapshot)
}

/// Asks a follower to append entries after a position at which both logs must agree (Raft, section 5.3). A message
/// without entries only checks whether the logs agree at that position.
@usableFromInline
package struct AppendEntries: Equatable, Sendable {
    /// The leader's term.
    @usableFromInline package var term: Term
    /// The index before the first entry.
    @usableFromInline package var previousIndex: LogIndex
    /// The term of the entry at `previousIndex`.
    @usableFromInline package var previousTerm: Term
    /// The leader's commit index.
    @usableFromInline package var commitIndex: LogIndex
    /// How many entries follow. Their indexes are consecutive, from `previousIndex + 1` on.
    @usableFromInline package var count: Int

    @inlinable
    package init(term: Term, previousIndex: LogIndex, previousTerm: Term, commitIndex: LogIndex, count: Int) {
        self.term = term
        self.previousIndex = previousIndex
        self.previousTerm = previousTerm
        self.commitIndex = commitIndex
        self.count = count
    }

    /// The index of the last entry that follows, or `previousIndex` if there is none.
    package var lastIndex: LogIndex { previousIndex + count }
}

/// A follower's response to `AppendEntries`.
@usableFromInline
package struct AppendReply: Equatable, Sendable {
    @usableFromInline
    package enum Outcome: Equatable, Sendable {
        /// The follower's log matches the leader's log up to this index, and those entries are durable.
        case matched(LogIndex)
        /// The logs do not agree at the previous index. `probe` is the index at which the leader should try next: the
        /// follower's entries after it are known to differ or to be missing. `probeTerm` is the follower's term at
        /// `probe`. `lastIndex` is the end of the follower's log.
        case conflict(probe: LogIndex, probeTerm: Term, lastIndex: LogIndex)
        /// The request's term is outdated. The reply's `term` is the follower's newer term.
        case stale
    }

    /// The follower's term.
    @usableFromInline package var term: Term
    @usableFromInline package var outcome: Outcome

    @inlinable
    package init(term: Term, outcome: Outcome) {
        self.term = term
        self.outcome = outcome
    }
}

/// Sends the commit index to a follower when the leader has no entries to send, so that the follower applies the last
/// entries before the cluster becomes idle. The follower does not respond.
@usableFromInline
package struct CommitNotice: Equatable, Sendable {
    /// The leader's term.
    @usableFromInline package var term: Term
    /// The leader's commit index. A follower commits only as far as its log is known to match the leader's.
    @usableFromInline package var commitIndex: LogIndex

    @inlinable
    package init(term: Term, commitIndex: LogIndex) {
        self.term = term
        self.commitIndex = commitIndex
    }
}

/// Requests a vote or, in a pre-vote, asks whether the receiver would grant a vote (Ongaro 2014, section 9.6).
package struct VoteRequest: Equatable, Sendable {
    package enum Kind: UInt8, Sendable, CaseIterable {
        /// Asks for a vote in `term`.
        case vote = 0
        /// Asks whether the receiver would vote for the sender in `term`. The receiver changes nothing.
        case preVote = 1
        /// Requests a vote in a leadership transfer that the leader of `term - 1` started. Being in contact with that
        /// leader is not a reason for the receiver to reject the request.
        case transfer = 2
    }

    package var kind: Kind
    /// The term for which the sender campaigns.
    package var term: Term
    /// The index of the last entry in the sender's log.
    package var lastIndex: LogIndex
    /// The term of the last entry in the sender's log.
    package var lastTerm: Term

    package init(kind: Kind, term: Term, lastIndex: LogIndex, lastTerm: Term) {
        self.kind = kind
        self.term = term
        self.lastIndex = lastIndex
        self.lastTerm = lastTerm
    }
}

/// The response to `VoteRequest`.
package struct VoteReply: Equatable, Sendable {
    /// The kind of the request.
    package var kind: VoteRequest.Kind
    /// If granted, the term of the request; otherwise the voter's own term.
    package var term: Term
    package var granted: Bool

    package init(kind: VoteRequest.Kind, term: Term, granted: Bool) {
        self.kind = kind
        self.term = term
        self.granted = granted
    }
}

/// Asks followers to confirm that the sender is still the leader, for consistent queries (read index: Ongaro 2014,
/// section 6.4). A follower returns the same message, with its own term if that term is newer.
package struct ReadRound: Equatable, Sendable {
    /// The leader's term; in a reply, the follower's.
    package var term: Term
    /// The sequence number of this leadership confirmation within the leader's term.
    package var round: UInt64

    package init(term: Term, round: UInt64) {
        self.term = term
        self.round = round
    }
}

/// Asks the leader for the index that the follower must have applied before it may answer a consistent query.
package struct ReadIndexRequest: Equatable, Sendable {
    /// The follower's term.
    package var term: Term
    /// The ID that the follower assigned to the request, which the reply repeats.
    package var id: UInt64

    package init(term: Term, id: UInt64) {
        self.term = term
        self.id = id
    }
}

/// The response to `ReadIndexRequest`.
package struct ReadIndexReply: Equatable, Sendable {
    /// The leader's term.
    package var term: Term
    /// The ID of the `ReadIndexRequest` to which this message responds.
    package var id: UInt64
    /// The index that the follower must have applied; `nil` if the receiver of the request is not the leader.
    package var index: LogIndex?

    package init(term: Term, id: UInt64, index: LogIndex?) {
        self.term = term
        self.id = id
        self.index = index
    }
}

/// Asks a follower to start an election immediately, since the leader transfers leadership to it (Ongaro 2014, section
/// 3.10).
package struct TimeoutNow: Equatable, Sendable {
    /// The leader's term.
    package var term: Term

    package init(term: Term) { self.term = term }
}

/// Tells a member that it was removed from the cluster, so that it stops campaigning.
package struct Removed: Equatable, Sendable {
    /// The sender's term.
    package var term: Term
    /// A committed log index at which the cluster's configuration no longer contains the receiver.
    package var committedIndex: LogIndex

    package init(term: Term, committedIndex: LogIndex) {
        self.term = term
        self.committedIndex = committedIndex
    }
}

/// Offers a snapshot to a follower that needs entries that the leader has compacted (Raft, section 7).
///
/// The follower then reads the snapshot in chunks with `SnapshotRequest`. A follower that has already committed the
/// snapshot's index responds with its log position instead.
package struct InstallSnapshot: Equatable, Sendable {
    /// The leader's term.
    package var term: Term
    /// The index of the last entry that the snapshot covers.
    package var index: LogIndex
    /// The term of the last entry that the snapshot covers.
    package var indexTerm: Term

    package init(term: Term, index: LogIndex, indexTerm: Term) {
        self.term = term
        self.index = index
        self.indexTerm = indexTerm
    }
}

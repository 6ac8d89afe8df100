import FlotillaWire

// The voter's side of elections: responding to pre-vote and vote requests (section 5.4.1; Ongaro 2014, sections 4.2.3
// and 9.6).
extension RaftServer {
    mutating func receive(_ request: VoteRequest, from sender: ServerUID, now: Instant, actions: inout Actions) {
        let isMember = position(of: sender) != nil
        // Check whether the sender's log ends at or before the local commit index. If so, a sender outside the local
        // configuration must have been removed. It cannot be a newly added member, because a new member campaigns only
        // once its own log contains the configuration that adds it.
        let knowsMore = request.lastIndex <= commitIndex
        guard isMember || !answerNonMember(sender, knowsMore: knowsMore, actions: &actions) else { return }
        if role == .follower, leader == sender, request.term > term {
            // The leader is campaigning for a later term, so it must have stepped down.
            loseLeader(settings.electionDelay, now: now, actions: &actions)
        }
        guard !protectsLeader(from: request) else {
            refuse(request, from: sender, actions: &actions)
            // Probe the sender, which has either lost contact with this leader or has a later term that this leader
            // must learn.
            if role == .leader { requestProbe(of: sender) }
            return
        }
        if request.kind == .preVote {
            guard wouldVote(request, for: sender) else { return refuse(request, from: sender, actions: &actions) }
            guard !holdsBackPreVote(for: sender, request) else {
                refuse(request, from: sender, actions: &actions)
                // Repeat this member's own pre-vote request. The sender may have rejected the earlier request while it
                // was still in contact with the leader.
                return requestVote(from: sender, actions: &actions)
            }
            reply(to: request, granted: true, term: request.term, sender: sender, actions: &actions)
        } else {
            vote(request, for: sender, now: now, actions: &actions)
        }
    }

    /// Whether the request must be rejected because this member is, or is in contact with, a working leader (leader
    /// stickiness). Elections that result from a leadership transfer are exempt.
    private func protectsLeader(from request: VoteRequest) -> Bool {
        let hearsLeader: Bool
        switch role {
        case .leader: hearsLeader = request.kind == .preVote || quorumDeadline == nil
        case .follower: hearsLeader = isLeaderHeard
        case .preCandidate, .candidate: hearsLeader = false
        }
        return hearsLeader && !(request.kind == .transfer && request.term == term.next)
    }

    /// Whether the candidate's log is at least as up to date as the local log: its last term is later, or the last
    /// terms are equal and its log is no shorter. This rule ensures that every leader has all committed entries.
    private func isUpToDate(_ request: VoteRequest) -> Bool {
        (request.lastTerm, request.lastIndex) >= (lastTerm, lastIndex)
    }

    private func wouldVote(_ request: VoteRequest, for sender: ServerUID) -> Bool {
        let isFree =
            request.term > term || (request.term == term && (hardState.vote == nil || hardState.vote == sender))
        return isFree && isUpToDate(request)
    }

    /// Whether to withhold a pre-vote from a rival pre-candidate with an equally up-to-date log, to avoid a split vote.
    ///
    /// When a leader's connections break, its followers campaign almost simultaneously. If two followers granted each
    /// other's pre-votes, both would vote for themselves and neither could win. The member with the higher ID therefore
    /// withholds its pre-vote, and wins with the pre-vote of the other member. Withholding a pre-vote does not affect
    /// safety. It lasts only until the first retry, because the member with the higher ID may be unable to win.
    private func holdsBackPreVote(for sender: ServerUID, _ request: VoteRequest) -> Bool {
        role == .preCandidate && isFirstVoteRound && isVoter && !isReluctantToLead && !isLastChoice && !isAtGate
            && sender < uid
            && request.term == term.next
            && request.lastTerm == lastTerm && request.lastIndex == lastIndex
            && peers.contains { $0.uid == sender && $0.isVoter }
    }

    /// Grants or rejects a vote request. Granting the vote restarts this member's election timer, so that the candidate
    /// has time to win.
    private mutating func vote(_ request: VoteRequest, for sender: ServerUID, now: Instant, actions: inout Actions) {
        let isGranted = wouldVote(request, for: sender)
        if request.term > term {
            becomeFollower(in: request.term, vote: isGranted ? sender : nil, now: now, actions: &actions)
        } else if isGranted {
            setHardState(HardState(term: term, vote: sender), actions: &actions)
            becomeFollower(in: term, leader: leader, now: now, actions: &actions)
        }
        guard isGranted else { return refuse(request, from: sender, actions: &actions) }
        if durableHardState == hardState {
            reply(to: request, granted: true, term: term, sender: sender, actions: &actions)
        } else {
            pendingVote = (VoteReply(kind: request.kind, term: term, granted: true), sender)
        }
    }

    private func refuse(_ request: VoteRequest, from sender: ServerUID, actions: inout Actions) {
        reply(to: request, granted: false, term: term, sender: sender, actions: &actions)
    }

    private func reply(
        to request: VoteRequest, granted: Bool, term: Term, sender: ServerUID, actions: inout Actions
    ) {
        actions.append(.send(.voteReply(VoteReply(kind: request.kind, term: term, granted: granted)), to: sender))
    }
}

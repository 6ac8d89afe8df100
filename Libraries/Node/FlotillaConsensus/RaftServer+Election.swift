import FlotillaWire

// The candidate's side of elections: requesting and counting pre-votes and votes (section 5.2; Ongaro 2014, section
// 9.6).
extension RaftServer {
    /// Whether this member may campaign. Normally it must be a voter, and must not have been notified of its removal.
    ///
    /// A member may also campaign if the configuration that removes or demotes it is uncommitted. It may be the only
    /// member whose log has that configuration, and then no other member can be elected without its vote. It does not
    /// count its own vote in such a campaign (Ongaro 2014, section 4.2.2 and figure 4.6). The check uses the previous
    /// configuration instead of the last one known to be committed, because the commit index may lag far behind after a
    /// restart.
    var canCampaign: Bool {
        guard removedAt == nil else { return false }
        return isVoter || (configurationIndex > commitIndex && configurations.previous.isVoter(uid))
    }

    /// Starts an election at an operator's request. Does nothing unless this member is a follower that may campaign.
    ///
    /// If the member is unfit to lead and knows no leader, its election timer restarts with the normal delay instead.
    /// This replaces the much longer initial delay of a new cluster.
    mutating func triggerElection(now: Instant, actions: inout Actions) {
        guard role == .follower, canCampaign, !isUnfitToLead || leader == nil else { return }
        electionTimeout(now: now, actions: &actions)
    }

    /// Sets whether this member is forbidden to campaign because its disk is stalled or unreadable.
    ///
    /// Such a member could not win an election or could not work as leader, and its higher term would only make the
    /// current leader step down. The election timer keeps running, so the member campaigns after it recovers if there
    /// is still no leader.
    mutating func unfitToLead(_ isUnfit: Bool, now: Instant, actions: inout Actions) {
        isUnfitToLead = isUnfit
        if isUnfit, role == .preCandidate { becomeFollower(in: term, now: now, actions: &actions) }
    }

    /// Sets whether this member delays its campaigns because it cannot serve clients, so that another member can win
    /// first. A running election timer is restarted with the new delay.
    ///
    /// The member still campaigns eventually, because it may be the only reachable member with all committed entries.
    mutating func reluctantToLead(_ isReluctant: Bool, now: Instant) {
        guard isReluctant != isReluctantToLead else { return }
        isReluctantToLead = isReluctant
        if role == .follower, electionDeadline != nil, quorum.voterCount > 1 {
            armElectionTimer(electionDelay, now: now)
        }
    }

    /// Sets whether this member waits an extra election timeout before it campaigns, so that other members are
    /// preferred as leader. Unlike `isReluctantToLead`, this setting does not make the member reject leadership
    /// transfers.
    package mutating func setLastChoice(_ isLastChoice: Bool, now: Instant) {
        guard isLastChoice != self.isLastChoice else { return }
        self.isLastChoice = isLastChoice
        if role == .follower, electionDeadline != nil, quorum.voterCount > 1, lastIndex > .zero {
            armElectionTimer(electionDelay, now: now)
        }
        deadline = earliestDeadline
    }

    /// Handles the expiry of the election timer.
    mutating func electionTimeout(now: Instant, actions: inout Actions) {
        guard canCampaign else {
            electionDeadline = nil
            return
        }
        if isUnfitToLead || isAtGate || (role == .candidate && durableHardState != hardState) {
            // Restart the timer instead of starting another election. This member is still waiting for its disk, or for
            // the caller to approve the election with `passGate`, so a new election would be blocked too.
            armElectionTimer(electionDelay, now: now)
        } else {
            becomePreCandidate(now: now, actions: &actions)
        }
    }

    /// Starts the pre-vote phase without incrementing the term. Pre-voting prevents a partitioned or lagging member
    /// from increasing the other members' terms and deposing a working leader.
    private mutating func becomePreCandidate(now: Instant, actions: inout Actions) {
        isLeaderHeard = false
        isFirstVoteRound = true
        set(role: .preCandidate, leader: nil, termBefore: term, actions: &actions)
        for position in peers.indices { peers[position].hasGranted = false }
        armElectionTimer(electionDelay, now: now)
        guard !hasWon else { return preVoteWon(now: now, actions: &actions) }
        requestVotes(now: now, actions: &actions)
    }

    private mutating func preVoteWon(now: Instant, actions: inout Actions) {
        if !isGated { becomeCandidate(kind: .vote, now: now, actions: &actions) }
    }

    // MARK: Approval between pre-vote and vote

    /// Whether this member has won its pre-vote and is waiting for the caller to approve the election with `passGate`.
    @inline(__always)
    package var isAtGate: Bool { isGated && role == .preCandidate && hasWon }

    /// The members that have granted the current pre-vote.
    package var preVoters: [ServerUID] { peers.filter(\.hasGranted).map(\.uid) }

    /// Starts the election of a member that has won its pre-vote and is waiting for the caller's approval (`isAtGate`).
    ///
    /// - Parameter electorate: The members whose votes count in this election, or `nil` for all voters.
    package mutating func passGate(electorate: [ServerUID]?, now: Instant, actions: inout Actions) {
        guard isAtGate else { return }
        becomeCandidate(kind: .vote, electorate: electorate, now: now, actions: &actions)
        deadline = earliestDeadline
    }

    // MARK: Votes

    /// Increments the term and votes for this member. Votes are requested from the other members once the term and vote
    /// are durable.
    mutating func becomeCandidate(
        kind: VoteRequest.Kind, electorate: [ServerUID]? = nil, now: Instant, actions: inout Actions
    ) {
        let termBefore = term
        isLeaderHeard = false
        verified = .zero
        acknowledged = .zero
        isReplyOwed = false
        pendingVote = nil
        campaignKind = kind
        for position in peers.indices {
            peers[position].hasGranted = false
            peers[position].isInElectorate = electorate?.contains(peers[position].uid) ?? true
        }
        campaignCount += 1
        setHardState(HardState(term: term.next, vote: uid), actions: &actions)
        set(role: .candidate, leader: nil, termBefore: termBefore, actions: &actions)
        campaignTerm = term
        armElectionTimer(electionDelay, now: now)
    }

    /// Handles a notice that a term and vote are durable, and sends the messages that were waiting for that write.
    mutating func hardStateDurable(_ state: HardState, now: Instant, actions: inout Actions) {
        precondition(
            state.term < term || (state.term == term && (state.vote == nil || state == hardState)),
            "a durable record \(state) that was never written by \(self)")
        let isLater =
            state.term > durableHardState.term || (state.term == durableHardState.term && durableHardState.vote == nil)
        guard isLater, state != durableHardState else { return }
        durableHardState = state
        if durableHardState.term == term { acknowledge(force: isReplyOwed, actions: &actions) }
        guard durableHardState == hardState else { return }
        if let pendingVote {
            self.pendingVote = nil
            actions.append(.send(.voteReply(pendingVote.reply), to: pendingVote.to))
        }
        guard role == .candidate else { return }
        guard !hasWon else { return becomeLeader(now: now, actions: &actions) }
        requestVotes(now: now, actions: &actions)
    }

    /// Sends a pre-vote or vote request to every voter that has not granted it yet, and schedules the next retry.
    mutating func requestVotes(now: Instant, actions: inout Actions) {
        voteRetryDeadline = now + settings.electionTimeout / 4
        for peer in peers where peer.isVoter && !peer.hasGranted { requestVote(from: peer.uid, actions: &actions) }
    }

    /// Requests a pre-vote or a vote from one voter. A candidate sends no request until its own term and vote are
    /// durable.
    mutating func requestVote(from peer: ServerUID, actions: inout Actions) {
        let request: VoteRequest
        switch role {
        // Send no pre-vote request at the maximum term, because other members would reject the next term as out of
        // range.
        case .preCandidate where term.rawValue < Limits.position:
            request = VoteRequest(kind: .preVote, term: term.next, lastIndex: lastIndex, lastTerm: lastTerm)
        case .candidate where durableHardState == hardState:
            request = VoteRequest(kind: campaignKind, term: term, lastIndex: lastIndex, lastTerm: lastTerm)
        case .preCandidate, .candidate, .follower, .leader: return
        }
        actions.append(.send(.voteRequest(request), to: peer))
    }

    /// Whether a majority has granted the current pre-vote or vote request. This member counts itself if it is a voter.
    private var hasWon: Bool { isMajority(\.hasGranted) }

    mutating func receive(_ reply: VoteReply, from sender: ServerUID, now: Instant, actions: inout Actions) {
        guard reply.granted else {
            if !stepDownIfLater(reply.term, from: sender, now: now, actions: &actions) {
                endLostElectionEarly(reply, from: sender, now: now)
            }
            return
        }
        guard let position = position(of: sender) else { return }
        if isCurrentVote(reply) {
            peers[position].lastVoteTerm = term
            if hasVotes { return becomeLeader(now: now, actions: &actions) }
        }
        guard isCurrentGrant(reply) else { return }
        peers[position].hasGranted = true
        if role == .preCandidate, hasWon { preVoteWon(now: now, actions: &actions) }
    }

    /// Whether the reply is a vote for this member in its current term. The vote counts until the term has a leader,
    /// even if this member has timed out and is already requesting pre-votes for the next term.
    private func isCurrentVote(_ reply: VoteReply) -> Bool {
        (role == .candidate || role == .preCandidate) && reply.kind != .preVote && reply.term == term
            && campaignTerm == term && hardState.vote == uid && durableHardState == hardState
    }

    /// Whether a majority has voted for this member in its current term. This member counts itself if it is a voter.
    private var hasVotes: Bool { isMajority { $0.isInElectorate && $0.lastVoteTerm == term } }

    /// On a candidate whose vote request was rejected, shortens the election timer if no member can win the current
    /// term.
    ///
    /// No member can win if a voter has voted for a rival and the reachable voters have no majority without this
    /// member, which has voted for itself. The timer is shortened only once until a leader is known. Otherwise, on a
    /// network whose latency exceeds the spread of the short delays, the rivals would split the vote repeatedly.
    private mutating func endLostElectionEarly(_ reply: VoteReply, from sender: ServerUID, now: Instant) {
        guard !hasRetriedEarly, role == .candidate, reply.kind == campaignKind, reply.term == term,
            position(of: sender) != nil,
            !isMajority(withSelf: false, \.isUp)
        else { return }
        hasRetriedEarly = true
        let next = now + random.duration(in: settings.lostElectionDelay)
        electionDeadline = electionDeadline.map { min($0, next) }
    }

    /// Whether a granted reply belongs to the current request, not to an earlier campaign.
    private func isCurrentGrant(_ reply: VoteReply) -> Bool {
        switch role {
        case .preCandidate: reply.kind == .preVote && reply.term == term.next
        case .candidate: reply.kind == campaignKind && reply.term == term && durableHardState == hardState
        case .follower, .leader: false
        }
    }

    mutating func receive(_ message: TimeoutNow, from sender: ServerUID, now: Instant, actions: inout Actions) {
        guard message.term == term, role == .follower, leader == sender, canCampaign, !isUnfitToLead,
            !isReluctantToLead
        else { return }
        becomeCandidate(kind: .transfer, now: now, actions: &actions)
    }
}

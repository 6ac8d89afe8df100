import FlotillaWire

// Campaigning: pre-votes, votes, and counting them (section 5.2; Ongaro 2014, section 9.6).
extension RaftServer {
    /// Whether this server may campaign: it is a voter, and was not told that it was removed.
    ///
    /// It also may if only an uncommitted configuration takes its vote away. It may be the only server that has that
    /// configuration, and then nobody else can be elected without it. It does not count itself in such a campaign
    /// (Ongaro 2014, section 4.2.2 and figure 4.6). It asks the configuration before the latest, and not the last one that
    /// it knows to be committed: after a restart its commit index may be far behind.
    var canCampaign: Bool {
        guard removedAt == nil else { return false }
        return isVoter || (configurationIndex > commitIndex && configurations.previous.isVoter(uid))
    }

    /// Campaigns at an operator's request. Does nothing on a leader, on a server that campaigns already, and on one
    /// that may not.
    ///
    /// A server without a leader that is unfit now tries again after the usual delay. Its timer may be the much longer
    /// one of a new cluster.
    mutating func triggerElection(now: Instant, actions: inout Actions) {
        guard role == .follower, canCampaign, !isUnfitToLead || leader == nil else { return }
        electionTimeout(now: now, actions: &actions)
    }

    /// A server whose disk hangs or can't be read requests no votes: it could not win the term that it raises, or would
    /// win it for nothing, and a leader that hears of that term would step down. Its election timer goes on, so it
    /// campaigns once it can, if there is still no leader.
    mutating func unfitToLead(_ isUnfit: Bool, now: Instant, actions: inout Actions) {
        isUnfitToLead = isUnfit
        if isUnfit, role == .preCandidate { becomeFollower(in: term, now: now, actions: &actions) }
    }

    /// A server that can't serve clients waits longer before it campaigns, so that another can win. It does campaign in
    /// the end: its log may be the only reachable one with all committed entries. Once it can serve, it waits no longer
    /// than the others.
    mutating func reluctantToLead(_ isReluctant: Bool, now: Instant) {
        guard isReluctant != isReluctantToLead else { return }
        isReluctantToLead = isReluctant
        if role == .follower, electionDeadline != nil, quorum.voterCount > 1 {
            armElectionTimer(electionDelay, now: now)
        }
    }

    /// Has this server wait longer before it campaigns, or not any more. Unlike a reluctant one, it takes over when its
    /// leader asks it to.
    package mutating func setLastChoice(_ isLastChoice: Bool, now: Instant) {
        guard isLastChoice != self.isLastChoice else { return }
        self.isLastChoice = isLastChoice
        if role == .follower, electionDeadline != nil, quorum.voterCount > 1, lastIndex > .zero {
            armElectionTimer(electionDelay, now: now)
        }
        deadline = earliestDeadline
    }

    /// Handles the end of the election timer.
    mutating func electionTimeout(now: Instant, actions: inout Actions) {
        guard canCampaign else {
            electionDeadline = nil
            return
        }
        if isUnfitToLead || isAtGate || (role == .candidate && durableHardState != hardState) {
            // A new term would have to be written to the same slow disk, or would wait at the same gate.
            armElectionTimer(electionDelay, now: now)
        } else {
            becomePreCandidate(now: now, actions: &actions)
        }
    }

    /// Asks for pre-votes before it raises its term. So a server that was cut off, or whose log is behind, does not
    /// raise the terms of the others and depose a leader that they hear.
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

    // MARK: The gate

    /// Whether this server has won its pre-vote, and waits for `passGate`.
    @inline(__always)
    package var isAtGate: Bool { isGated && role == .preCandidate && hasWon }

    /// The members that have granted the current pre-vote.
    package var preVoters: [ServerUID] { peers.filter(\.hasGranted).map(\.uid) }

    /// Lets a server that waits at the gate ask for votes.
    ///
    /// - Parameter electorate: the members whose votes count; `nil` for all.
    package mutating func passGate(electorate: [ServerUID]?, now: Instant, actions: inout Actions) {
        guard isAtGate else { return }
        becomeCandidate(kind: .vote, electorate: electorate, now: now, actions: &actions)
        deadline = earliestDeadline
    }

    // MARK: Votes

    /// Raises the term and votes for itself. It requests votes once that is durable.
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

    /// Term and vote are durable: sends the messages that had to wait for that.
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

    /// Sends requests to all voters that have not granted this campaign, and schedules the next attempt.
    mutating func requestVotes(now: Instant, actions: inout Actions) {
        voteRetryDeadline = now + settings.electionTimeout / 4
        for peer in peers where peer.isVoter && !peer.hasGranted { requestVote(from: peer.uid, actions: &actions) }
    }

    /// Requests a pre-vote or vote from one voter, unless this server's own term and vote are not durable yet.
    mutating func requestVote(from peer: ServerUID, actions: inout Actions) {
        let request: VoteRequest
        switch role {
        // The highest term has no successor that others could read.
        case .preCandidate where term.rawValue < Limits.position:
            request = VoteRequest(kind: .preVote, term: term.next, lastIndex: lastIndex, lastTerm: lastTerm)
        case .candidate where durableHardState == hardState:
            request = VoteRequest(kind: campaignKind, term: term, lastIndex: lastIndex, lastTerm: lastTerm)
        case .preCandidate, .candidate, .follower, .leader: return
        }
        actions.append(.send(.voteRequest(request), to: peer))
    }

    /// Whether a majority of the voters has granted the current request. This server counts itself if it is a voter.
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

    /// Whether the reply is a vote for this server in its current term. It counts until that term has a leader, even if
    /// this server has timed out and already asks for pre-votes for the next term.
    private func isCurrentVote(_ reply: VoteReply) -> Bool {
        (role == .candidate || role == .preCandidate) && reply.kind != .preVote && reply.term == term
            && campaignTerm == term && hardState.vote == uid && durableHardState == hardState
    }

    /// Whether a majority of the voters has voted for this server in its current term. It counts itself if it is a
    /// voter.
    private var hasVotes: Bool { isMajority { $0.isInElectorate && $0.lastVoteTerm == term } }

    /// Candidate: cuts the election short if nobody can win this term any more.
    ///
    /// That is so once a voter has voted for a rival, if the voters that are up can't elect anybody without this
    /// server, which has voted for itself. It does so only once until a leader is known: where messages take longer
    /// than such short delays differ, rivals would collide again and again.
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

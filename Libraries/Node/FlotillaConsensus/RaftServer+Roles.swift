import FlotillaWire

// Changes of term and role. All of them go through these functions, which keep the other fields consistent.
extension RaftServer {
    /// Sets the term and vote, and asks the caller to persist them. The term must not decrease, and a vote must not
    /// change within a term.
    mutating func setHardState(_ state: HardState, actions: inout Actions) {
        guard state != hardState else { return }
        precondition(
            state.term > hardState.term || (state.term == hardState.term && hardState.vote == nil),
            "term and vote \(state) behind \(self)")
        hardState = state
        actions.append(.persistHardState(state))
    }

    /// Sets the role and the leader, and appends a `roleChanged` or `leaderChanged` action for each change.
    mutating func set(role newRole: Role, leader newLeader: ServerUID?, termBefore: Term, actions: inout Actions) {
        if role != newRole {
            role = newRole
            actions.append(.roleChanged(newRole))
        }
        guard leader != newLeader || termBefore != term else { return }
        leader = newLeader
        isLeaderUpAndVoter = findsLeaderUpAndVoter
        if newLeader != nil {
            hasRetriedEarly = false
            campaignCount = 0
            campaignTerm = .zero
        }
        forwardedReads.failAll(actions: &actions)
        actions.append(.leaderChanged(newLeader, term: term))
        if let newLeader { noteLeaderForTransfer(newLeader, actions: &actions) }
    }

    /// Makes this member a follower in `newTerm`, which must be the current term or a later term.
    ///
    /// - Parameters:
    ///   - vote: The vote to record if `newTerm` is later than the current term.
    ///   - newLeader: The leader of `newTerm`, if known.
    mutating func becomeFollower(
        in newTerm: Term, vote: ServerUID? = nil, leader newLeader: ServerUID? = nil, now: Instant,
        actions: inout Actions
    ) {
        let termBefore = term
        precondition(newTerm >= termBefore, "term \(newTerm) behind \(self)")
        if role == .leader { leaveLeadership(actions: &actions) }
        if newTerm > termBefore {
            setHardState(HardState(term: newTerm, vote: vote), actions: &actions)
            verified = .zero
            acknowledged = .zero
            isReplyOwed = false
            pendingVote = nil
        }
        set(role: .follower, leader: newLeader, termBefore: termBefore, actions: &actions)
        isLeaderHeard = newLeader != nil
        if isLeaderHeard {
            updateElectionTimer(now: now)
        } else {
            armElectionTimer(electionDelay, now: now)
        }
    }

    /// Accepts the sender of a message as the leader of `leaderTerm`.
    ///
    /// - Returns: `false` if this member is the leader of that term or knows a different leader of that term. A term
    ///   never has two leaders, so the message is invalid and must be ignored.
    mutating func acceptLeader(_ sender: ServerUID, in leaderTerm: Term, now: Instant, actions: inout Actions) -> Bool {
        if leaderTerm == term, role == .follower, leader == sender {
            isLeaderHeard = true
            updateElectionTimer(now: now)
            return true
        }
        guard leaderTerm > term || (role != .leader && leader == nil) else { return false }
        becomeFollower(in: leaderTerm, leader: sender, now: now, actions: &actions)
        return true
    }

    /// Becomes a follower if a message carries a later term. A leader steps down only if the sender is in the
    /// configuration, so that a removed member cannot depose it.
    ///
    /// - Returns: Whether the message's term is later, in which case the message needs no further handling.
    mutating func stepDownIfLater(
        _ laterTerm: Term, from sender: ServerUID, now: Instant, actions: inout Actions
    ) -> Bool {
        guard laterTerm > term else { return false }
        if role != .leader || position(of: sender) != nil {
            becomeFollower(in: laterTerm, now: now, actions: &actions)
        }
        return true
    }

    /// Makes this member the leader of the term in which it was elected (section 5.2). Appends a no-op entry, because a
    /// leader can commit entries by counting replicas only if they are from its own term (section 5.4.2).
    mutating func becomeLeader(now: Instant, actions: inout Actions) {
        precondition(
            campaignTerm == term && leader == nil && hardState.vote == uid && durableHardState == hardState,
            "leadership without a durable vote for itself: \(self)")
        let termBefore = term
        electionDeadline = nil
        isLeaderHeard = false
        for position in peers.indices {
            peers[position].progress = Progress(next: lastIndex.next)
            peers[position].isHeard = peers[position].isUp && peers[position].lastVoteTerm == term
        }
        reads = ReadRounds(after: reads.number)
        quorumDeadline = nil
        set(role: .leader, leader: uid, termBefore: termBefore, actions: &actions)
        noopIndex = lastIndex.next
        logTerms.append(count: 1, term: term)
        actions.append(.appendNoop(index: noopIndex))
        needsFlush = true
    }

    /// Clears the state that only a leader has, and aborts the reads that are waiting for leadership confirmation.
    private mutating func leaveLeadership(actions: inout Actions) {
        reads.failAll(term: term, actions: &actions)
        quorumDeadline = nil
        needsFlush = false
        for position in peers.indices { peers[position].isHeard = false }
        abortCatchUp(actions: &actions)
    }
}

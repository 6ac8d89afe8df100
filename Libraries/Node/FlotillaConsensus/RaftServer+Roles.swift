import FlotillaWire

// Changes of term and role. All of them go through these functions, which keep the other fields consistent.
extension RaftServer {
    /// Sets term and vote, and has the caller write them. A term never falls, and a vote never changes within a term.
    mutating func setHardState(_ state: HardState, actions: inout Actions) {
        guard state != hardState else { return }
        precondition(
            state.term > hardState.term || (state.term == hardState.term && hardState.vote == nil),
            "term and vote \(state) behind \(self)")
        hardState = state
        actions.append(.persistHardState(state))
    }

    /// Sets role and leader, and reports what has changed.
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

    /// Becomes or stays a follower in `newTerm`, which is the current term or a later one.
    ///
    /// - Parameters:
    ///   - vote: the vote to give in a later term, if any.
    ///   - newLeader: the leader of that term, if known.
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

    /// Accepts the sender of a message as the leader of its term.
    ///
    /// - Returns: `false` if this server leads that term itself or knows another leader of it. A term never has two
    ///   leaders, so the message is wrong and must be ignored.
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

    /// Steps down if a message names a later term. A leader does so only for members, so that a removed server can't
    /// depose it.
    ///
    /// - Returns: whether the term is later. The message needs no further handling then.
    mutating func stepDownIfLater(
        _ laterTerm: Term, from sender: ServerUID, now: Instant, actions: inout Actions
    ) -> Bool {
        guard laterTerm > term else { return false }
        if role != .leader || position(of: sender) != nil {
            becomeFollower(in: laterTerm, now: now, actions: &actions)
        }
        return true
    }

    /// Begins to lead the term in which it was elected (section 5.2). It appends a noop, since a leader can only count
    /// entries of its own term as committed (section 5.4.2).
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

    /// Clears the state that only a leader has, and aborts the reads that wait for it.
    private mutating func leaveLeadership(actions: inout Actions) {
        reads.failAll(term: term, actions: &actions)
        quorumDeadline = nil
        needsFlush = false
        for position in peers.indices { peers[position].isHeard = false }
        abortCatchUp(actions: &actions)
    }
}

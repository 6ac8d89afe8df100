import FlotillaWire

// Linearizable reads without a log entry (read index; Ongaro 2014, section 6.4).
extension RaftServer {
    mutating func read(token: UInt64, actions: inout Actions) {
        if role == .leader {
            addRead(.local(token: token))
        } else if let leader {
            let request = ReadIndexRequest(term: term, id: forwardedReads.add(token: token))
            actions.append(.send(.readIndexRequest(request), to: leader))
        } else {
            actions.append(.readAborted(token: token))
        }
    }

    /// On a follower, resends all unanswered read index requests to the leader. The leader's node may have dropped the
    /// requests while it considered this node to be down.
    func repeatForwardedReads(actions: inout Actions) {
        guard let leader else { return }
        for id in forwardedReads.unanswered {
            actions.append(.send(.readIndexRequest(ReadIndexRequest(term: term, id: id)), to: leader))
        }
    }

    /// On a leader, queues a read for the next round of leadership confirmation.
    ///
    /// The read must observe every committed entry. A new leader knows the commit index only once the no-op entry of
    /// its term is committed, so the read index is at least the index of that entry.
    private mutating func addRead(_ origin: ReadRounds.Origin) {
        reads.add(origin, index: max(commitIndex, noopIndex))
        needsFlush = true
    }

    mutating func receive(_ request: ReadIndexRequest, from sender: ServerUID, now: Instant, actions: inout Actions) {
        _ = stepDownIfLater(request.term, from: sender, now: now, actions: &actions)
        guard role == .leader else {
            let reply = ReadIndexReply(term: term, id: request.id, index: nil)
            return actions.append(.send(.readIndexReply(reply), to: sender))
        }
        addRead(.follower(sender, id: request.id))
    }

    mutating func receive(_ reply: ReadIndexReply, from sender: ServerUID, now: Instant, actions: inout Actions) {
        guard role == .follower, leader == sender, let token = forwardedReads.remove(id: reply.id) else { return }
        if let index = reply.index, reply.term == term {
            actions.append(.readReady(token: token, index: index))
        } else {
            actions.append(.readAborted(token: token))
        }
    }

    /// On a leader, starts a round of leadership confirmation for all waiting reads, unless a round is already in
    /// flight. Reads that arrive during a round wait for the next round, because the current round's replies may
    /// predate them.
    ///
    /// A round that closely follows the previous round first asks only the majority that completed that round. The
    /// time decides only whom the leader asks, and never whether a round is complete.
    mutating func startReadRound(now: Instant, actions: inout Actions) {
        guard !reads.isOut, !reads.waiting.isEmpty else { return }
        let isAnsweredEnough = isMajority { $0.isUp && reads.answered.contains($0.uid) }
        reads.start(now: now, isAnsweredEnough: isAnsweredEnough)
        guard !finishReadRound(actions: &actions) else { return }
        for position in peers.indices { repeatReadRound(to: position, actions: &actions) }
    }

    /// The time at which a leader resends the current read round, or `nil` if no reachable voter's reply is
    /// outstanding.
    @inline(__always)
    var readRoundDeadline: Instant? {
        guard reads.isOut else { return nil }
        let isOpen = peers.contains { [answered = reads.answered] in $0.isVoter && $0.isUp && !answered.contains($0.uid)
        }
        guard isOpen else { return nil }
        return reads.sentAt + (reads.quickest.isEmpty ? settings.electionTimeout : ReadRounds.quickReplyTime)
    }

    /// On a leader, resends the current read round to all reachable voters that have not replied.
    mutating func repeatReadRound(now: Instant, actions: inout Actions) {
        reads.widen(now: now)
        for position in peers.indices { repeatReadRound(to: position, actions: &actions) }
    }

    /// On a leader, sends the current read round, if any, to the peer at `position` if that peer is a reachable voter
    /// whose reply the round awaits.
    func repeatReadRound(to position: Int, actions: inout Actions) {
        let peer = peers[position]
        guard peer.isVoter, peer.isUp, reads.awaits(peer.uid) else { return }
        actions.append(.send(.readRound(ReadRound(term: term, round: reads.number)), to: peer.uid))
    }

    mutating func receive(_ round: ReadRound, from sender: ServerUID, now: Instant, actions: inout Actions) {
        if round.term >= term {
            guard acceptLeader(sender, in: round.term, now: now, actions: &actions) else { return }
        }
        // Reply to a request from an earlier term with round number 0. The sender may be leader of the current term by
        // now, and must not mistake the reply for a confirmation of a current round.
        let reply = ReadRound(term: term, round: round.term == term ? round.round : 0)
        actions.append(.send(.readRoundReply(reply), to: sender))
    }

    mutating func receiveReply(_ reply: ReadRound, from sender: ServerUID, now: Instant, actions: inout Actions) {
        guard !stepDownIfLater(reply.term, from: sender, now: now, actions: &actions) else { return }
        guard role == .leader, reply.term == term, let position = position(of: sender) else { return }
        peers[position].isHeard = peers[position].isUp
        guard reads.answer(from: sender, round: reply.round) else { return }
        _ = finishReadRound(actions: &actions)
    }

    /// Completes the current read round if a majority has confirmed it, and releases the round's reads.
    ///
    /// - Returns: Whether the round was completed.
    mutating func finishReadRound(actions: inout Actions) -> Bool {
        guard isMajority({ reads.answered.contains($0.uid) }) else { return false }
        for read in reads.finish() {
            switch read.origin {
            case .local(let token): actions.append(.readReady(token: token, index: read.index))
            case .follower(let server, let id):
                let reply = ReadIndexReply(term: term, id: id, index: read.index)
                actions.append(.send(.readIndexReply(reply), to: server))
            }
        }
        if !reads.waiting.isEmpty { needsFlush = true }
        return true
    }
}

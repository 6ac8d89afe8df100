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

    /// Follower: asks the leader again for all reads that it has not answered. Its node may have dropped the requests,
    /// because it took this one's for down.
    func repeatForwardedReads(actions: inout Actions) {
        guard let leader else { return }
        for id in forwardedReads.unanswered {
            actions.append(.send(.readIndexRequest(ReadIndexRequest(term: term, id: id)), to: leader))
        }
    }

    /// A read must see all that is committed now. A new leader knows what that is only when the noop of its term is
    /// committed, so no read is answered before.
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

    /// Leader: starts a round for all waiting reads, unless one is in flight. Reads that came after that one was sent
    /// wait for the next: its replies may be older than they are.
    mutating func startReadRound(now: Instant, actions: inout Actions) {
        guard !reads.isOut, !reads.waiting.isEmpty else { return }
        reads.start(now: now)
        guard !finishReadRound(actions: &actions) else { return }
        for position in peers.indices { repeatReadRound(to: position, actions: &actions) }
    }

    /// Leader: when to repeat the round; `nil` if there is no voter to ask.
    @inline(__always)
    var readRoundDeadline: Instant? {
        guard reads.isOut else { return nil }
        let isOpen = peers.contains { [answered = reads.answered] in $0.isVoter && $0.isUp && !answered.contains($0.uid)
        }
        return isOpen ? reads.sentAt + settings.electionTimeout : nil
    }

    /// Leader: sends the round again to all voters that have not answered.
    mutating func repeatReadRound(now: Instant, actions: inout Actions) {
        reads.sentAt = now
        for position in peers.indices { repeatReadRound(to: position, actions: &actions) }
    }

    /// Leader: sends the current round, if there is one, to a voter that has not answered it.
    func repeatReadRound(to position: Int, actions: inout Actions) {
        let peer = peers[position]
        guard reads.isOut, peer.isVoter, peer.isUp, !reads.answered.contains(peer.uid) else { return }
        actions.append(.send(.readRound(ReadRound(term: term, round: reads.number)), to: peer.uid))
    }

    mutating func receive(_ round: ReadRound, from sender: ServerUID, now: Instant, actions: inout Actions) {
        if round.term >= term {
            guard acceptLeader(sender, in: round.term, now: now, actions: &actions) else { return }
        }
        // The sender may have asked in an earlier term and lead this one by now. Round 0 keeps it from taking this
        // reply for an answer to a current round.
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

    /// Ends the current round if a majority of the voters has answered it.
    ///
    /// - Returns: whether it has.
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

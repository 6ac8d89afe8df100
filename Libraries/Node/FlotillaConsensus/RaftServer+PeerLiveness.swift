import FlotillaWire

// Who is up, and who confirms the leader. A cluster has no heartbeats of its own: the nodes monitor each other and
// report to their servers.
extension RaftServer {
    /// What `isLeaderUpAndVoter` must be.
    var findsLeaderUpAndVoter: Bool { peers.contains { $0.uid == leader && $0.isUp && $0.isVoter } }

    mutating func peerUp(_ uid: ServerUID, now: Instant, actions: inout Actions) {
        if !upServers.contains(uid) { upServers.append(uid) }
        guard let position = position(of: uid) else { return }
        peers[position].isUp = true
        isLeaderUpAndVoter = findsLeaderUpAndVoter
        if role == .leader {
            peers[position].isHeard = false
            peers[position].progress.reset()
            needsFlush = true
            repeatReadRound(to: position, actions: &actions)
            requestConfirmation(from: position, actions: &actions)
        } else if peers[position].isVoter {
            // An earlier request may have been lost.
            requestVote(from: uid, actions: &actions)
        }
    }

    mutating func peerDown(_ uid: ServerUID, now: Instant, actions: inout Actions) {
        upServers.removeAll { $0 == uid }
        if let position = position(of: uid) {
            peers[position].isUp = false
            peers[position].isHeard = false
            isLeaderUpAndVoter = findsLeaderUpAndVoter
            if role == .leader { peers[position].progress.reset() }
            // A follower that has been dropping entries may be needed for the majority now.
            for other in peers.indices { peers[other].progress.endBackOff() }
        }
        if role == .follower, leader == uid { loseLeader(settings.lostLeaderDelay, now: now, actions: &actions) }
    }

    /// Another server's view of the leadership. Nodes exchange these views after connecting, and whenever their digests
    /// differ.
    ///
    /// A leader probes a member that does not confirm it. A follower whose leader claims something else starts its
    /// election timer.
    mutating func peerState(
        _ uid: ServerUID, term peerTerm: Term, leader peerLeader: ServerUID?, now: Instant, actions: inout Actions
    ) {
        if position(of: uid) == nil, leader != uid, peerLeader != uid {
            // It believes that it is a member, and no leader sends it the entries that would correct that.
            _ = answerNonMember(uid, actions: &actions)
        } else if role == .leader {
            guard let position = position(of: uid) else { return }
            let isConfirmed = peerTerm == term && peerLeader == self.uid
            peers[position].isHeard = isConfirmed && peers[position].isUp
            if !isConfirmed {
                requestProbe(of: uid)
                requestConfirmation(from: position, actions: &actions)
            }
        } else if peerTerm == term, peerLeader == uid {
            if acceptLeader(uid, in: term, now: now, actions: &actions) { repeatForwardedReads(actions: &actions) }
        } else if role == .follower, leader == uid {
            loseLeader(settings.electionDelay, now: now, actions: &actions)
        }
    }

    /// Follower: the leader is gone or leads no more. This server campaigns unless it hears of another leader in time.
    mutating func loseLeader(_ range: ClosedRange<Duration>, now: Instant, actions: inout Actions) {
        isLeaderHeard = false
        set(role: .follower, leader: nil, termBefore: term, actions: &actions)
        armElectionTimer(range, now: now)
    }

    /// Leader: has a member probed with the next flush.
    mutating func requestProbe(of uid: ServerUID) {
        guard let position = position(of: uid), peers[position].isUp else { return }
        peers[position].progress.requestProbe()
        needsFlush = true
    }

    /// Leader: asks a voter to confirm its leadership if no majority is heard.
    ///
    /// A probe is no substitute where the voter lacks entries. The reply to that has to wait for the voter's disk, or
    /// for the installation of a snapshot, and this leader would step down meanwhile.
    private func requestConfirmation(from position: Int, actions: inout Actions) {
        let peer = peers[position]
        guard quorumDeadline != nil, peer.isVoter, peer.isUp, !peer.isHeard, peer.progress.match < lastIndex else {
            return
        }
        // No read waits for round 0.
        actions.append(.send(.readRound(ReadRound(term: term, round: 0)), to: peer.uid))
    }

    /// Leader: starts the timer after which it steps down when no majority is heard, and stops it when one is
    /// (check-quorum).
    mutating func checkQuorum(now: Instant, actions: inout Actions) {
        guard role == .leader else { return }
        if isMajority({ $0.isHeard }) {
            quorumDeadline = nil
        } else if quorumDeadline == nil {
            quorumDeadline = now + settings.electionTimeout
            for position in peers.indices { requestConfirmation(from: position, actions: &actions) }
        }
    }
}

import FlotillaWire

// Tracks which peers are reachable and which peers acknowledge the leader. A cluster sends no heartbeats of its own.
// Instead, the nodes monitor each other and report changes to their members.
extension RaftServer {
    /// Whether the leader is a reachable voter, computed by searching `peers`. `isLeaderUpAndVoter` caches this value.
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
            // Repeat the vote request if this member is campaigning, because an earlier request may have been lost.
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
            // Reset the exponential backoff of all followers' reply timeouts. With one peer down, the leader may need
            // an unresponsive follower for a majority.
            for other in peers.indices { peers[other].progress.endBackOff() }
        }
        if role == .follower, leader == uid { loseLeader(settings.lostLeaderDelay, now: now, actions: &actions) }
    }

    /// Handles a report of another member's term and leader. Nodes exchange these reports after connecting, and
    /// whenever their digests (hashes of this state) differ.
    ///
    /// A leader probes a member that does not acknowledge it as leader. A follower starts its election timer if its
    /// leader reports a different term or leader.
    mutating func peerState(
        _ uid: ServerUID, term peerTerm: Term, leader peerLeader: ServerUID?, now: Instant, actions: inout Actions
    ) {
        if position(of: uid) == nil, leader != uid, peerLeader != uid {
            // The reporting replica is not in the configuration, so no leader sends it the entries from which it would
            // learn of its removal. Notify it directly.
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

    /// Makes a follower forget a leader that is unreachable or has stepped down, and starts the election timer with a
    /// delay from `range`.
    mutating func loseLeader(_ range: ClosedRange<Duration>, now: Instant, actions: inout Actions) {
        isLeaderHeard = false
        set(role: .follower, leader: nil, termBefore: term, actions: &actions)
        armElectionTimer(range, now: now)
    }

    /// On a leader, schedules a probe of the member `uid` for the next flush.
    mutating func requestProbe(of uid: ServerUID) {
        guard let position = position(of: uid), peers[position].isUp else { return }
        peers[position].progress.requestProbe()
        needsFlush = true
    }

    /// On a leader that is not in contact with a majority, asks a lagging voter to acknowledge the leadership. The
    /// request is a `ReadRound`, the message that also confirms leadership for linearizable reads.
    ///
    /// An `AppendEntries` probe is not sufficient for a voter that lacks entries. The reply to the probe waits for the
    /// voter's disk or for the installation of a snapshot, and the leader could step down in the meantime.
    private func requestConfirmation(from position: Int, actions: inout Actions) {
        let peer = peers[position]
        guard quorumDeadline != nil, peer.isVoter, peer.isUp, !peer.isHeard, peer.progress.match < lastIndex else {
            return
        }
        // Use round number 0, which no read waits for, so that the reply only confirms leadership.
        actions.append(.send(.readRound(ReadRound(term: term, round: 0)), to: peer.uid))
    }

    /// Implements check-quorum on a leader. Starts the step-down timer when fewer than a majority of voters acknowledge
    /// the leader, and stops the timer when a majority does.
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

import FlotillaWire

extension RaftServer {
    /// Returns the position of `uid` in `peers`, or `nil` if `uid` is not another member of the latest configuration.
    @inline(__always)
    func position(of uid: ServerUID) -> Int? { peers.firstIndex { $0.uid == uid } }

    /// Switches to the latest configuration in the log. A configuration is in force as soon as it is appended (section
    /// 6).
    mutating func adoptConfiguration(now: Instant) {
        let configuration = configurations.latest.configuration
        peers = configuration.members.filter { $0.uid != uid }.map { member in
            var peer =
                position(of: member.uid).map { peers[$0] }
                ?? Peer(
                    uid: member.uid, isVoter: member.isVoter, isUp: upServers.contains(member.uid),
                    progress: Progress(next: lastIndex.next))
            peer.isVoter = member.isVoter
            return peer
        }
        isLeaderUpAndVoter = findsLeaderUpAndVoter
        isVoter = configuration.isVoter(uid)
        quorum = Quorum(configuration, seenBy: uid)
        formatLevel = configuration.formatLevel
        hasPromotable = configuration.members.contains { $0.isPromotable }
        if configuration.member(uid) != nil {
            hasBeenMember = true
            if let removedAt, configurations.latest.index > removedAt { self.removedAt = nil }
        }
        updateMembershipStatus()
        if role == .follower, leader != nil { updateElectionTimer(now: now) }
    }

    /// Updates `isInNoConfiguration` and the election timer after `configurations` has changed.
    mutating func updateMembershipStatus() {
        isInNoConfiguration = hasBeenMember && !configurations.names(uid)
        if !canCampaign { electionDeadline = nil }
    }

    /// On a leader, appends a configuration, which takes effect immediately. The caller must have checked that the
    /// change is permitted.
    mutating func appendConfiguration(_ configuration: ClusterConfiguration, now: Instant, actions: inout Actions) {
        precondition(role == .leader && !configuration.members.isEmpty, "a configuration by \(self)")
        logTerms.append(count: 1, term: term)
        configurations.append(index: lastIndex, configuration)
        adoptConfiguration(now: now)
        actions.append(.appendConfiguration(index: lastIndex, configuration))
        needsFlush = true
        // Recheck commits, reads and the quorum now. The new majority may be smaller, and there may be no peer left
        // whose reply would trigger these checks.
        countCommitted(actions: &actions)
        if reads.isOut { _ = finishReadRound(actions: &actions) }
        checkQuorum(now: now, actions: &actions)
        deadline = earliestDeadline
    }
}

import FlotillaWire

extension RaftServer {
    /// Recomputes `deadline`. Call this method after any operation that may have started or stopped a timer.
    @inline(__always)
    mutating func updateDeadline() {
        // Fast path: most steps run on followers, whose only timer is the election timer.
        if role == .follower, transfer == nil { deadline = electionDeadline } else { updateAnyDeadline() }
    }

    private mutating func updateAnyDeadline() { deadline = earliestDeadline }

    /// The earliest time at which any timer expires. Like the other properties that every step reads, this property is
    /// inlined because the compiler would otherwise copy the whole `RaftServer` for the call.
    @inline(__always)
    var earliestDeadline: Instant? {
        var earliest = Self.earlier(electionDeadline, Self.earlier(transfer?.deadline, transfer?.pauseEnd))
        if isCampaigning { earliest = Self.earlier(earliest, voteRetryDeadline) }
        guard role == .leader else { return earliest }
        earliest = Self.earlier(earliest, quorumDeadline)
        earliest = Self.earlier(earliest, readRoundDeadline)
        for position in peers.indices { earliest = Self.earlier(earliest, replyDeadline(of: position)) }
        return earliest
    }

    /// On a leader, returns the time at which a follower's reply becomes overdue, or `nil` if no reply is expected.
    @inline(__always)
    private func replyDeadline(of position: Int) -> Instant? {
        guard let since = peers[position].progress.awaitingSince, peers[position].isUp else { return nil }
        return window.deadline(since: since, doublings: peers[position].progress.doublings)
    }

    mutating func tick(now: Instant, actions: inout Actions) {
        if let deadline = transfer?.deadline, deadline <= now { endTransfer(actions: &actions) }
        if let pauseEnd = transfer?.pauseEnd, pauseEnd <= now { transfer?.pauseEnd = nil }
        if let electionDeadline, electionDeadline <= now { electionTimeout(now: now, actions: &actions) }
        if isCampaigning, let voteRetryDeadline, voteRetryDeadline <= now {
            isFirstVoteRound = false
            requestVotes(now: now, actions: &actions)
        }
        guard role == .leader else { return }
        if let quorumDeadline, quorumDeadline <= now {
            // Step down after losing contact with a majority. The majority may have elected another leader, so waiting
            // clients should try other members.
            return becomeFollower(in: term, now: now, actions: &actions)
        }
        for position in peers.indices {
            guard let deadline = replyDeadline(of: position), deadline <= now else { continue }
            peers[position].progress.timedOut(now: now)
            needsFlush = true
        }
        if let deadline = readRoundDeadline, deadline <= now { repeatReadRound(now: now, actions: &actions) }
    }

    /// Whether this member's timers wait for an election, or for a majority to confirm this member as leader.
    package var awaitsMajority: Bool { role != .leader || quorumDeadline != nil && transfer == nil }

    /// Whether this member follows a leader that is not a voter in the latest configuration.
    ///
    /// Such a leader will soon step down. This member may not be notified, because it no longer receives reports about
    /// the node of a removed member.
    @inline(__always)
    var isLeaderLeaving: Bool {
        guard let leader, role != .leader, !isLeaderUpAndVoter else { return false }
        return !peers.contains { $0.uid == leader && $0.isVoter }
    }

    /// Updates a follower's election timer after contact with the leader. Stops the timer, or restarts it if the leader
    /// has been removed or demoted and will soon step down.
    mutating func updateElectionTimer(now: Instant) {
        if isLeaderLeaving { armElectionTimer(settings.electionDelay, now: now) } else { electionDeadline = nil }
    }

    /// Starts the election timer with a random delay from `range`, or stops the timer if this member may not campaign.
    /// The delay is extended if `isReluctantToLead` or `isLastChoice` is set.
    mutating func armElectionTimer(_ range: ClosedRange<Duration>, now: Instant) {
        guard canCampaign else { return electionDeadline = nil }
        let restraint = isReluctantToLead ? settings.reluctance : isLastChoice ? settings.electionTimeout : .zero
        electionDeadline = now + random.duration(in: range) + restraint
    }

    /// The range of the random election timeout. The range widens after several elections without a winner, because the
    /// network latency is then probably larger than the differences between the candidates' timeouts.
    var electionDelay: ClosedRange<Duration> {
        let usual = settings.electionDelay
        guard campaignCount > Self.usualCampaigns else { return usual }
        return usual.lowerBound...usual.upperBound * (1 << min(campaignCount - Self.usualCampaigns, 3))
    }

    private static let usualCampaigns = 2

    /// Whether this member is requesting pre-votes or votes.
    private var isCampaigning: Bool { role == .preCandidate || role == .candidate }

    private static func earlier(_ left: Instant?, _ right: Instant?) -> Instant? {
        guard let left, let right else { return left ?? right }
        return min(left, right)
    }
}

import FlotillaWire

extension RaftServer {
    /// Sets `deadline`, after anything that may have started or stopped a timeout.
    @inline(__always)
    mutating func updateDeadline() {
        // Most steps are those of a follower, which has no other timeout.
        if role == .follower, transfer == nil { deadline = electionDeadline } else { updateAnyDeadline() }
    }

    private mutating func updateAnyDeadline() { deadline = earliestDeadline }

    /// The earliest time at which a timeout ends. Inlined, like other properties that each step reads: the compiler
    /// would copy the whole server for a call.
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

    /// Leader: when a follower's reply is overdue; `nil` if none is awaited.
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
            // The majority may have another leader, so waiting clients should ask elsewhere.
            return becomeFollower(in: term, now: now, actions: &actions)
        }
        for position in peers.indices {
            guard let deadline = replyDeadline(of: position), deadline <= now else { continue }
            peers[position].progress.timedOut(now: now)
            needsFlush = true
        }
        if let deadline = readRoundDeadline, deadline <= now { repeatReadRound(now: now, actions: &actions) }
    }

    /// Whether this server's leader has no vote in the latest configuration. Such a leader soon steps down, and this
    /// server may not hear of it: once the leader is no member, its node is no longer known here.
    @inline(__always)
    var isLeaderLeaving: Bool {
        guard let leader, role != .leader, !isLeaderUpAndVoter else { return false }
        return !peers.contains { $0.uid == leader && $0.isVoter }
    }

    /// Follower: the leader was just heard. Stops the election timer, or restarts it if the leader is about to leave.
    mutating func updateElectionTimer(now: Instant) {
        if isLeaderLeaving { armElectionTimer(settings.electionDelay, now: now) } else { electionDeadline = nil }
    }

    /// Starts the election timer with a random time from `range`, or stops it if this server may not campaign. A server
    /// that is reluctant to lead waits longer.
    mutating func armElectionTimer(_ range: ClosedRange<Duration>, now: Instant) {
        guard canCampaign else { return electionDeadline = nil }
        let restraint = isReluctantToLead ? settings.reluctance : isLastChoice ? settings.electionTimeout : .zero
        electionDeadline = now + random.duration(in: range) + restraint
    }

    /// The range of the random wait for the end of an election. It widens after several campaigns without a leader:
    /// messages then probably take longer than the rivals' waits differ.
    var electionDelay: ClosedRange<Duration> {
        let usual = settings.electionDelay
        guard campaignCount > Self.usualCampaigns else { return usual }
        return usual.lowerBound...usual.upperBound * (1 << min(campaignCount - Self.usualCampaigns, 3))
    }

    private static let usualCampaigns = 2

    /// Whether it requests pre-votes or votes.
    private var isCampaigning: Bool { role == .preCandidate || role == .candidate }

    private static func earlier(_ left: Instant?, _ right: Instant?) -> Instant? {
        guard let left, let right else { return left ?? right }
        return min(left, right)
    }
}

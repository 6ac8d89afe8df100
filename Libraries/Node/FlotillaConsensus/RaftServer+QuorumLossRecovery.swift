import FlotillaWire

extension RaftServer {
    /// How many terms `shrink` skips.
    public static let termsSkipped: UInt64 = 65_536

    /// Makes this server the only member of its cluster, without asking the others, and has it lead. (etcd calls this
    /// "force new cluster".)
    ///
    /// Use it only when a majority is lost for good. Entries that only the others had are lost, and a lost member that
    /// returns may still act for the old cluster. All entries in this server's log count as committed.
    ///
    /// - Parameter member: this server, as a voter.
    /// - Returns: the index of the new configuration, or why there was no change.
    public mutating func shrink(
        to member: Member, now: Instant, actions: inout Actions
    ) -> Result<LogIndex, MembershipRefusal> {
        precondition(member.uid == uid && member.isVoter, "\(self) can't be left to \(member.id)")
        if endIndex != nil { return .failure(.ending) }
        // The new term must not have a living leader. The others may also have ended the cluster in a term that this
        // server has not heard of. By the size of the gap, a node that learns of that end later can tell that the
        // cluster has gone on.
        let later = Term(min(term.rawValue + Self.termsSkipped, max(Limits.position, term.next.rawValue)))
        becomeFollower(in: later, vote: uid, now: now, actions: &actions)
        removedAt = nil
        var alone = ClusterConfiguration(members: [member])
        alone.formatLevel = configuration.formatLevel
        alone.intent = configuration.intent.map { Intent(voters: $0.voters, isManaged: false) }
        if alone.formatLevel >= .histories { alone.history = HistoryID(using: &random) }
        logTerms.append(count: 1, term: term)
        configurations.append(index: lastIndex, alone)
        adoptConfiguration(now: now)
        actions.append(.appendConfiguration(index: lastIndex, alone))
        // It campaigns at the next tick, not here: the term must not change before the caller has written the entry.
        electionDeadline = now
        deadline = earliestDeadline
        return .success(lastIndex)
    }

    /// Has this server campaign in a later term than another one, unless it is in such a term.
    @available(
        *, deprecated, message: "An election does not show whether a cluster has ended. Use Event.triggerElection."
    )
    public mutating func campaign(after other: Term, now: Instant, actions: inout Actions) {
        guard term <= other, other.rawValue < Limits.position, isCredible(other), canCampaign else { return }
        becomeFollower(in: other.next, vote: uid, now: now, actions: &actions)
        electionDeadline = now
        deadline = earliestDeadline
    }
}

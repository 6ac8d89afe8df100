import FlotillaWire

extension RaftServer {
    /// The amount by which `shrink` increases the term. The large jump identifies a recovery from quorum loss in the
    /// log.
    package static let termsSkipped: UInt64 = 65_536

    /// Makes this member the only member of its cluster without consulting the other members, and schedules its
    /// election. etcd calls this operation "force new cluster".
    ///
    /// Use this method only when a majority has failed permanently. Entries that only the other members had are lost,
    /// and a failed member that returns may still act for the old cluster. All entries in this member's log become
    /// committed.
    ///
    /// - Parameter member: This member, with the role of a voter.
    /// - Returns: The log index of the new configuration, or the reason why the change was rejected.
    package mutating func shrink(
        to member: Member, now: Instant, actions: inout Actions
    ) -> Result<LogIndex, MembershipRefusal> {
        precondition(member.uid == uid && member.isVoter, "\(self) can't be left to \(member.id)")
        if endIndex != nil { return .failure(.ending) }
        // Skip many terms, so that the new term cannot already have a leader. The other members may also have deleted
        // the cluster in a term that this member has not seen. A node that later learns of that deletion can tell from
        // the large gap that the cluster was recovered and still exists.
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
        // Campaign at the next tick instead of immediately, because the term must not change before the caller has
        // written the configuration entry.
        electionDeadline = now
        deadline = earliestDeadline
        return .success(lastIndex)
    }
}

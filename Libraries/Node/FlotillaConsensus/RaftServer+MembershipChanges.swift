import FlotillaWire

// Membership changes, one server at a time (Ongaro 2014, chapter 4).
extension RaftServer {
    /// Why this server would refuse any membership change at the moment; `nil` if it would accept one.
    ///
    /// A change waits until the noop of this leader's term is committed. Otherwise two leaders of different terms could
    /// each make a change, with majorities that do not overlap (Ongaro on raft-dev, July 2015).
    public var membershipRefusal: MembershipRefusal? {
        guard role == .leader else { return .notLeader(leader: leader) }
        if endIndex != nil { return .ending }
        let isOpen = readyToServe && isVoter && transfer == nil && configurationIndex <= commitIndex
        return isOpen ? nil : .notPermitted
    }

    /// Leader: appends a changed configuration. It is in force at once, and final once it is committed; until then no
    /// other change is accepted.
    ///
    /// A leader that removes itself, or its own vote, leads until that is committed. Until then it does not count
    /// itself and accepts no proposals; after that it hands leadership over.
    ///
    /// - Returns: the index of the configuration, or why there was no change.
    public mutating func changeMembership(
        _ change: MembershipChange, now: Instant, actions: inout Actions
    ) -> Result<LogIndex, MembershipRefusal> {
        changeMembership(change, now: now, actions: &actions) { _ in }
    }

    /// The same with a change of the intent, or with only that.
    ///
    /// - Parameter amend: gets the changed configuration. It must not touch the members.
    package mutating func changeMembership(
        _ change: MembershipChange?, now: Instant, actions: inout Actions, amend: (inout ClusterConfiguration) -> Void
    ) -> Result<LogIndex, MembershipRefusal> {
        if let refusal = membershipRefusal { return .failure(refusal) }
        do {
            var changed = configuration
            if let change { changed = try changed.applying(change, target: lastIndex) }
            amend(&changed)
            appendConfiguration(changed, now: now, actions: &actions)
        } catch {
            return .failure(error)
        }
        return .success(lastIndex)
    }

    /// Leader: makes a learner that has caught up a voter, if a change is permitted now. A learner that is down has to
    /// wait: its vote would only enlarge the majority.
    mutating func promoteCaughtUpLearner(now: Instant, actions: inout Actions) {
        guard role == .leader, hasPromotable, membershipRefusal == nil else { return }
        var changed = configuration
        // The new member of a move must apply entries too, which only the caller can find out.
        func isDue(_ member: Member) -> Bool { member.uid != changed.move?.new && hasReachedTarget(member) }
        guard let position = changed.members.firstIndex(where: isDue),
            !changed.promotesInPairs || changed.members.count(where: isDue) >= 2
        else { return }
        changed.members[position].role = .voter
        appendConfiguration(changed, now: now, actions: &actions)
    }

    /// Whether a learner has caught up. It must have its target index and the latest configuration, which proves that
    /// it is reachable now. All later entries must be in flight to it, since commands may have to wait for the new
    /// voter.
    package func hasReachedTarget(_ member: Member) -> Bool {
        guard case .promotable(let target) = member.role, let position = position(of: member.uid) else { return false }
        let progress = peers[position].progress
        return peers[position].isUp && progress.match >= max(target, configurationIndex)
            && progress.next > lastIndex
    }

    /// Whether this server leads without a vote. It steps down once the configuration that took its vote is committed.
    public var isRetiring: Bool { role == .leader && !isVoter }

    /// Leader: steps down once the loss of its vote is committed and the followers have been told so. The voter with
    /// the longest matching log takes over (Ongaro 2014, section 4.2.2).
    mutating func retire(now: Instant, actions: inout Actions) {
        guard isRetiring, configurationIndex <= commitIndex else { return }
        if transfer?.phase != .asked, let successor {
            actions.append(.send(.timeoutNow(TimeoutNow(term: term)), to: successor))
        }
        becomeFollower(in: term, now: now, actions: &actions)
    }

    /// The reachable voter with the longest matching log; the first of several.
    private var successor: ServerUID? {
        var best: Peer?
        for peer in peers where peer.isVoter && peer.isUp {
            if best.map({ peer.progress.match > $0.progress.match }) ?? true { best = peer }
        }
        return best?.uid
    }
}

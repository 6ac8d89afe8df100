import FlotillaWire

// Single-server membership changes (Ongaro 2014, chapter 4).
extension RaftServer {
    /// The reason why this member would currently reject any membership change, or `nil` if it would accept a change.
    ///
    /// Changes are rejected until the no-op entry of the leader's term is committed. Otherwise two leaders of different
    /// terms could each make a change, with majorities that do not overlap (Ongaro on raft-dev, July 2015).
    package var membershipRefusal: MembershipRefusal? {
        guard role == .leader else { return .notLeader(leader: leader) }
        if endIndex != nil { return .ending }
        let isOpen = readyToServe && isVoter && transfer == nil && configurationIndex <= commitIndex
        return isOpen ? nil : .notPermitted
    }

    /// On a leader, appends the configuration that results from `change`. The configuration takes effect immediately,
    /// and no other change is accepted until it is committed.
    ///
    /// A leader that removes or demotes itself remains leader until the change is committed, and then transfers
    /// leadership. In the meantime, it does not count itself towards a majority and rejects proposals.
    ///
    /// - Returns: The log index of the configuration, or the reason why the change was rejected.
    package mutating func changeMembership(
        _ change: MembershipChange, now: Instant, actions: inout Actions
    ) -> Result<LogIndex, MembershipRefusal> {
        changeMembership(change, now: now, actions: &actions) { _ in }
    }

    /// Like `changeMembership(_:now:actions:)`, but also lets `amend` edit other fields of the new configuration, such
    /// as its `intent`. If `change` is `nil`, only `amend` is applied.
    ///
    /// - Parameter amend: Edits the configuration after `change` has been applied. It must not change the members.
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

    /// On a leader, promotes a learner that has caught up to a voter, if a membership change is currently permitted. An
    /// unreachable learner is not promoted, because it would increase the size of a majority without being able to
    /// vote.
    mutating func promoteCaughtUpLearner(now: Instant, actions: inout Actions) {
        guard role == .leader, hasPromotable, membershipRefusal == nil else { return }
        var changed = configuration
        // Do not promote a learner that replaces a member which is being moved. The caller promotes that learner,
        // because only the caller can tell whether the learner also applies entries.
        func isDue(_ member: Member) -> Bool { member.uid != changed.move?.new && hasReachedTarget(member) }
        guard let position = changed.members.firstIndex(where: isDue),
            !changed.promotesInPairs || changed.members.count(where: isDue) >= 2
        else { return }
        changed.members[position].role = .voter
        appendConfiguration(changed, now: now, actions: &actions)
    }

    /// Whether a promotable learner has caught up.
    ///
    /// The learner must have replicated its target index and the latest configuration, which shows that it is
    /// reachable. All later entries must already have been sent to the learner, because commits may depend on it once
    /// it is a voter.
    package func hasReachedTarget(_ member: Member) -> Bool {
        guard case .promotable(let target) = member.role, let position = position(of: member.uid) else { return false }
        let progress = peers[position].progress
        return peers[position].isUp && progress.match >= max(target, configurationIndex)
            && progress.next > lastIndex
    }

    /// Whether this member is the leader although it is not a voter in the latest configuration. It steps down once
    /// that configuration is committed.
    @inlinable package var isRetiring: Bool { role == .leader && !isVoter }

    /// Makes a leader that has been removed or demoted step down, once that change is committed and the followers have
    /// been sent the commit index. The voter with the highest match index is asked to take over (Ongaro 2014, section
    /// 4.2.2).
    mutating func retire(now: Instant, actions: inout Actions) {
        guard isRetiring, configurationIndex <= commitIndex else { return }
        if transfer?.phase != .asked, let successor {
            actions.append(.send(.timeoutNow(TimeoutNow(term: term)), to: successor))
        }
        becomeFollower(in: term, now: now, actions: &actions)
    }

    /// The reachable voter with the highest match index. In a tie, the first such voter in `peers`.
    private var successor: ServerUID? {
        var best: Peer?
        for peer in peers where peer.isVoter && peer.isUp {
            if best.map({ peer.progress.match > $0.progress.match }) ?? true { best = peer }
        }
        return best?.uid
    }
}

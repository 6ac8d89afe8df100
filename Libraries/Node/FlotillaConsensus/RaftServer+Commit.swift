import FlotillaWire

extension RaftServer {
    /// Handles a notice that log entries have become durable. A follower acknowledges the entries, and a leader
    /// recomputes the commit index.
    mutating func entriesDurable(epoch: LogEpoch, through: LogIndex, actions: inout Actions) {
        precondition(epoch != logEpoch || through <= lastIndex, "durable through \(through), behind \(self)")
        guard durableLog.confirm(epoch: epoch, through: through) else { return }
        if role == .leader {
            countCommitted(actions: &actions)
        } else {
            acknowledge(force: false, actions: &actions)
        }
    }

    /// On a leader, advances the commit index to the highest index that is durable on a majority, provided that the
    /// entry at that index is from the current term. An entry from an earlier term could still be overwritten even
    /// though a majority has it (section 5.4.2 and figure 8).
    ///
    /// The leader's own durable index counts like that of any other voter, so an entry can be committed before it is
    /// durable on the leader.
    mutating func countCommitted(actions: inout Actions) {
        let reached = quorum.reached(atLeast: commitIndex) { [peers, durableIndex] in
            $0 == peers.count ? durableIndex : peers[$0].progress.match
        }
        guard reached > commitIndex, logTerms.term(at: reached) == term else { return }
        advanceCommit(to: reached)
        needsFlush = true
    }

    /// Advances the commit index to `index`. Does nothing if the commit index is already at or beyond `index`.
    mutating func advanceCommit(to index: LogIndex) {
        guard index > commitIndex else { return }
        precondition(index <= lastIndex, "commit \(index) behind the end of \(self)")
        commitIndex = index
        if configurations.forget(before: index) { updateMembershipStatus() }
    }
}

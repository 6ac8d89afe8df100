import FlotillaWire

extension RaftServer {
    /// More of the log is durable: a follower acknowledges it, a leader counts it for itself.
    mutating func entriesDurable(epoch: LogEpoch, through: LogIndex, actions: inout Actions) {
        precondition(epoch != logEpoch || through <= lastIndex, "durable through \(through), behind \(self)")
        guard durableLog.confirm(epoch: epoch, through: through) else { return }
        if role == .leader {
            countCommitted(actions: &actions)
        } else {
            acknowledge(force: false, actions: &actions)
        }
    }

    /// Leader: commits what is durable on a majority of the voters, if the last entry of that is of the current term.
    /// An entry of an earlier term could still be overwritten, though a majority has it (section 5.4.2 and figure 8).
    ///
    /// The leader counts as one voter, with what is durable on its own disk. So an entry can be committed before it is
    /// durable here.
    mutating func countCommitted(actions: inout Actions) {
        let reached = quorum.reached(atLeast: commitIndex) { [peers, durableIndex] in
            $0 == peers.count ? durableIndex : peers[$0].progress.match
        }
        guard reached > commitIndex, logTerms.term(at: reached) == term else { return }
        advanceCommit(to: reached)
        needsFlush = true
    }

    /// Raises the commit index. It never falls.
    mutating func advanceCommit(to index: LogIndex) {
        guard index > commitIndex else { return }
        precondition(index <= lastIndex, "commit \(index) behind the end of \(self)")
        commitIndex = index
        if configurations.forget(before: index) { updateMembershipStatus() }
    }
}

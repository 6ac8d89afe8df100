import FlotillaWire

/// A leadership transfer that this member has started.
struct Transfer: Sendable {
    enum Phase: Sendable {
        /// The target does not have the whole log yet.
        case catchingUp
        /// The target has been sent `TimeoutNow`, which makes it start an election.
        case asked
    }

    var target: ServerUID
    var phase: Phase
    /// The time at which the transfer fails if it has not completed.
    var deadline: Instant
    /// The end of the initial period in which the leader rejects proposals however far the target lags, or `nil` once
    /// that period is over.
    var pauseEnd: Instant?
}

// Leadership transfer (Ongaro 2014, section 3.10). The leader rejects proposals during a transfer, so that the target
// can catch up and stay up to date. If the target lags far behind, the leader resumes accepting proposals until the
// target has nearly caught up.
extension RaftServer {
    mutating func transferLeadership(
        to target: ServerUID, giveUpAt limit: Instant, now: Instant, actions: inout Actions
    ) {
        if let refusal = transferRefusal(target) {
            return actions.append(.transferEnded(to: target, .refused(refusal)))
        }
        // Cancel any earlier transfer whose target is still lagging, because the new transfer replaces it.
        endTransfer(actions: &actions)
        transfer = Transfer(
            target: target, phase: .catchingUp, deadline: limit, pauseEnd: now + settings.electionTimeout)
        continueTransfer(now: now, actions: &actions)
    }

    private func transferRefusal(_ target: ServerUID) -> TransferRefusal? {
        guard role == .leader else { return .notLeader }
        guard target != uid else { return .alreadyLeader }
        guard let position = position(of: target) else { return .unknownMember }
        guard peers[position].isVoter else { return .nonVoter }
        return isPausedForTransfer ? .transferInProgress : nil
    }

    /// Whether proposals are rejected because of a leadership transfer.
    ///
    /// Without new entries, the target usually catches up almost immediately. A target that lags further may need
    /// minutes, which is too long to block commands. The initial pause is therefore limited, and proposals are rejected
    /// again only when all entries that the target lacks are in flight.
    @inline(__always)
    var isPausedForTransfer: Bool {
        guard let transfer else { return false }
        if transfer.phase == .asked || transfer.pauseEnd != nil { return true }
        guard let position = position(of: transfer.target) else { return false }
        let progress = peers[position].progress
        return peers[position].isUp && progress.state == .pipeline && progress.next > lastIndex
    }

    /// Sends `TimeoutNow` to the target of the leadership transfer if the target has replicated the whole log.
    mutating func continueTransfer(now: Instant, actions: inout Actions) {
        guard let transfer, transfer.phase == .catchingUp, let position = position(of: transfer.target),
            peers[position].progress.match == lastIndex
        else { return }
        self.transfer?.phase = .asked
        self.transfer?.deadline = now + settings.electionTimeout
        actions.append(.send(.timeoutNow(TimeoutNow(term: term)), to: transfer.target))
    }

    /// Cancels the current leadership transfer, if any, and reports its failure. Called when the transfer times out, is
    /// replaced or is aborted. A member that is still leader remains leader.
    mutating func endTransfer(actions: inout Actions) {
        guard let ended = transfer else { return }
        transfer = nil
        let wasTooSlow = role == .leader && ended.phase == .catchingUp
        actions.append(.transferEnded(to: ended.target, wasTooSlow ? .notUpToDate : .timedOut))
    }

    /// Cancels a leadership transfer whose target was still catching up when this member lost leadership. The next
    /// election cannot be a result of that transfer.
    mutating func abortCatchUp(actions: inout Actions) {
        guard transfer?.phase == .catchingUp else { return }
        endTransfer(actions: &actions)
    }

    /// Reports the outcome of the current leadership transfer when a new leader becomes known. The transfer has failed
    /// if this member was elected again.
    mutating func noteLeaderForTransfer(_ newLeader: ServerUID, actions: inout Actions) {
        guard let ended = transfer else { return }
        transfer = nil
        actions.append(.transferEnded(to: ended.target, newLeader == uid ? .timedOut : .completed(by: newLeader)))
    }
}

import FlotillaWire

/// A leadership transfer that this server has started.
struct Transfer: Sendable {
    enum Phase: Sendable {
        /// The target does not have the whole log yet.
        case catchingUp
        /// The target was asked to campaign.
        case asked
    }

    var target: ServerUID
    var phase: Phase
    /// When the transfer fails.
    var deadline: Instant
    /// Until when proposals are refused although the target is far behind; `nil` once that time has passed.
    var pauseEnd: Instant?
}

// Leadership transfer (Ongaro 2014, section 3.10). The leader refuses proposals meanwhile, so that the target's log
// stays complete. If the target is far behind, it accepts them again until the target has nearly caught up.
extension RaftServer {
    mutating func transferLeadership(
        to target: ServerUID, giveUpAt limit: Instant, now: Instant, actions: inout Actions
    ) {
        if let refusal = transferRefusal(target) {
            return actions.append(.transferEnded(to: target, .refused(refusal)))
        }
        // A transfer whose target is still far behind gives way.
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

    /// Whether proposals are refused because of a transfer.
    ///
    /// Without new entries, the target mostly has the whole log in a moment. If it lacks more, that may take minutes,
    /// and commands can't wait for so long. Then they are refused again once all that the target lacks is in flight.
    @inline(__always)
    var isPausedForTransfer: Bool {
        guard let transfer else { return false }
        if transfer.phase == .asked || transfer.pauseEnd != nil { return true }
        guard let position = position(of: transfer.target) else { return false }
        let progress = peers[position].progress
        return peers[position].isUp && progress.state == .pipeline && progress.next > lastIndex
    }

    /// Asks the target to campaign once it has the whole log.
    mutating func continueTransfer(now: Instant, actions: inout Actions) {
        guard let transfer, transfer.phase == .catchingUp, let position = position(of: transfer.target),
            peers[position].progress.match == lastIndex
        else { return }
        self.transfer?.phase = .asked
        self.transfer?.deadline = now + settings.electionTimeout
        actions.append(.send(.timeoutNow(TimeoutNow(term: term)), to: transfer.target))
    }

    /// The transfer has run out of time, or gives way to another one. If this server still leads, it goes on.
    mutating func endTransfer(actions: inout Actions) {
        guard let ended = transfer else { return }
        transfer = nil
        let wasTooSlow = role == .leader && ended.phase == .catchingUp
        actions.append(.transferEnded(to: ended.target, wasTooSlow ? .notUpToDate : .timedOut))
    }

    /// Ends a transfer whose target was still catching up when this server lost leadership. Who leads next has nothing
    /// to do with the transfer.
    mutating func abortCatchUp(actions: inout Actions) {
        guard transfer?.phase == .catchingUp else { return }
        endTransfer(actions: &actions)
    }

    /// Ends the transfer, since a new leader is known. It may be this server again.
    mutating func noteLeaderForTransfer(_ newLeader: ServerUID, actions: inout Actions) {
        guard let ended = transfer else { return }
        transfer = nil
        actions.append(.transferEnded(to: ended.target, newLeader == uid ? .timedOut : .completed(by: newLeader)))
    }
}

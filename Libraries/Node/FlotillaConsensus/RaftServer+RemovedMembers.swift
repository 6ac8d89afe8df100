import FlotillaWire

extension RaftServer {
    /// Handles a request from a sender that is not in the latest configuration.
    ///
    /// A leader ignores such a request, so that a removed member cannot depose it. If the sender is not in the
    /// committed configuration either, the sender is notified of its removal, because a removed member never rejoins
    /// with the same ID. To be sure of the removal, this member must know a leader, have been removed itself, or have a
    /// commit index that covers the sender's whole log.
    ///
    /// - Parameter knowsMore: Whether the sender's log ends at or before the local commit index.
    /// - Returns: Whether the request needs no further handling.
    mutating func answerNonMember(_ sender: ServerUID, knowsMore: Bool = false, actions: inout Actions) -> Bool {
        guard role == .leader || isLeaderHeard || isRemoved || knowsMore else { return false }
        if committedConfiguration.member(sender) == nil {
            actions.append(.send(.removed(Removed(term: term, committedIndex: commitIndex)), to: sender))
            return true
        }
        return role == .leader
    }

    /// Handles another member's notice that this member has been removed, that is, is not in the configuration that is
    /// committed at the notice's index.
    ///
    /// The notice is ignored if the local log adds this member only after that index, because the sender may be
    /// lagging. The notice is accepted if the local configuration at that index includes this member. In that case,
    /// either the local configuration entry was overwritten on the other members, or the configuration that removes
    /// this member never arrived here.
    mutating func receive(_ notice: Removed, now: Instant, actions: inout Actions) {
        let index = notice.committedIndex
        guard role != .leader, hasBeenMember, index > commitIndex else { return }
        guard index >= configurationIndex || configurations.committed(at: index).configuration.member(uid) != nil
        else { return }
        removedAt = index
        becomeFollower(in: term, now: now, actions: &actions)
    }
}

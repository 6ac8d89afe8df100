import FlotillaWire

/// The reason why a member rejects a proposal.
package enum ProposalRefusal: Error, Equatable, Sendable {
    /// This member is not the leader. `leader` is the current leader, if known.
    case notLeader(leader: ServerUID?)
    /// The leader is transferring leadership to the given member.
    case transferring(to: ServerUID)
    /// The leader has been removed or demoted to a non-voter, and remains leader only until that change is committed.
    case retiring
    /// The log contains an entry that deletes the cluster. No later entry is ever applied.
    case ending
}

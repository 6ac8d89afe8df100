import FlotillaWire

/// How a leadership transfer ended.
package enum TransferOutcome: Equatable, Sendable {
    /// Another member has become leader. The new leader is usually, but not always, the requested target.
    case completed(by: ServerUID)
    /// The target was asked to campaign, and no other leader was known within an election timeout.
    case timedOut
    /// The target did not catch up in time.
    case notUpToDate
    /// The transfer was not started.
    case refused(TransferRefusal)
}

/// Why a leadership transfer was not started.
package enum TransferRefusal: Equatable, Sendable {
    /// The target already leads.
    case alreadyLeader
    /// The target is not a member of the cluster.
    case unknownMember
    /// The target is a learner.
    case nonVoter
    /// This member is not the leader.
    case notLeader
    /// Another transfer is under way.
    case transferInProgress
}

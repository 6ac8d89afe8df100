import FlotillaWire

/// A membership change, which adds, removes or replaces one member (Ongaro 2014, chapter 4).
package enum MembershipChange: Equatable, Sendable {
    /// Adds a member, or changes the role of the existing member with the same name and ID. For a promotable learner,
    /// the leader records its own last index as the index that the learner must reach before promotion.
    case add(Member)
    /// Removes the member with this ID.
    case remove(ServerUID)
    /// Replaces a member whose storage is lost with a learner of the same name. At most one voter changes, so one
    /// configuration entry suffices, and a leader failure cannot leave the replacement half done.
    case replace(ServerUID, by: Member)
    /// Starts a *move*: adds a learner that will replace an existing member. The caller later promotes the learner and
    /// removes the old member. Requires `FormatLevel.moves`, and a cluster can have only one move in progress.
    case move(ServerUID, to: Member)
    /// Upgrades the cluster's format level without changing the members.
    case raiseLevel(FormatLevel)
}

/// The reason why a membership change was rejected. No entry was appended to the log.
package enum MembershipRefusal: Error, Equatable, Sendable {
    /// This member is not the leader. `leader` is the current leader, if known.
    case notLeader(leader: ServerUID?)
    /// The change is not permitted yet, for example because the previous change or the no-op entry of the leader's term
    /// is not committed, or because a leadership transfer is in progress.
    case notPermitted
    /// The cluster is being deleted.
    case ending
    /// There already is a member with this name or identity. If its storage was replaced, remove the old member first.
    case alreadyMember
    /// There is no such member.
    case notMember
    /// No voter would be left.
    case lastVoter
    /// There would be more than `Limits.members` members.
    case tooManyMembers
}

extension ClusterConfiguration {
    /// The configuration after a change.
    ///
    /// - Parameter target: the index that a new promotable learner must reach before it becomes a voter.
    func applying(
        _ change: MembershipChange, target: LogIndex
    ) throws(MembershipRefusal) -> ClusterConfiguration {
        var changed = self
        switch change {
        case .add(let member): try changed.add(member, target: target)
        case .remove(let uid): try changed.remove(uid)
        case .replace(let uid, by: let new):
            guard member(uid)?.id == new.id, !new.isVoter else { throw .notMember }
            try changed.remove(uid)
            try changed.add(new, target: target)
        case .move(let uid, to: let new):
            guard member(uid) != nil, !new.isVoter else { throw .notMember }
            guard move == nil, formatLevel >= .moves else { throw .notPermitted }
            guard member(new.uid) == nil else { throw .alreadyMember }
            try changed.add(new, target: target)
            changed.move = Move(old: uid, new: new.uid)
        case .raiseLevel(let level):
            // Reject a format upgrade while a member is being moved to another node, because the format level
            // determines how the votes of the old member and its replacement are counted.
            guard move == nil || level <= formatLevel else { throw .notPermitted }
            changed.formatLevel = max(formatLevel, level)
            // Pin the cluster to its current nodes only when it is upgraded from a level below `.healing`. A private
            // (single-node) store that is already at that level must remain without an `intent` (a target size and
            // placement mode).
            if formatLevel < .healing { changed.pin() }
        }
        guard changed.members.contains(where: \.isVoter) else { throw .lastVoter }
        return changed
    }

    private mutating func remove(_ uid: ServerUID) throws(MembershipRefusal) {
        guard member(uid) != nil else { throw .notMember }
        self = removing(uid)
    }

    private mutating func add(_ new: Member, target: LogIndex) throws(MembershipRefusal) {
        var new = new
        if new.isPromotable { new.role = .promotable(target: target) }
        guard let position = members.firstIndex(where: { $0.id == new.id || $0.uid == new.uid }) else {
            guard members.count < Limits.members else { throw .tooManyMembers }
            members.append(new)
            return
        }
        let old = members[position]
        guard old.id == new.id, old.uid == new.uid, old.role != new.role else { throw .alreadyMember }
        // Adding an existing voter again as a promotable learner must not demote the voter. Only a permanent non-voter
        // can become promotable.
        guard !new.isPromotable || old.role == .nonVoter else { throw .alreadyMember }
        members[position].role = new.role
    }
}

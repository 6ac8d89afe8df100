import FlotillaWire

/// A membership change. It adds, removes or replaces one server (Ongaro 2014, chapter 4).
public enum MembershipChange: Equatable, Sendable {
    /// Adds a member, or changes the role of a member with the same name and identity. The leader sets the target of a
    /// promotable learner: the end of its log.
    case add(Member)
    /// Removes the member with this identity.
    case remove(ServerUID)
    /// Replaces a member whose storage is lost by a learner of the same name. Only one voter changes, so this is a
    /// single change, and no leader can fail halfway.
    case replace(ServerUID, by: Member)
    /// Adds a learner that is to take the place of a member. The caller promotes the one and removes the other. A cluster
    /// has one move at a time, and needs `FormatLevel.moves` for it.
    case move(ServerUID, to: Member)
    /// Raises the cluster's format level. The members stay as they are.
    case raiseLevel(FormatLevel)
}

/// Why the members were not changed. Nothing was appended.
public enum MembershipRefusal: Error, Equatable, Sendable {
    /// The server does not lead. Names the leader, if known.
    case notLeader(leader: ServerUID?)
    /// Not now: the previous change or the noop of this leader's term is not committed yet, or a leadership transfer is
    /// under way.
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
            // The level decides how the votes of an open move count.
            guard move == nil || level <= formatLevel else { throw .notPermitted }
            changed.formatLevel = max(formatLevel, level)
            // A private store that already has this level stays without an intent.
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
        // A promotable learner is to become a voter, so adding a voter again as one must not take its vote away.
        guard !new.isPromotable || old.role == .nonVoter else { throw .alreadyMember }
        members[position].role = new.role
    }
}

/// A majority is counted in *seats*. Each voter has its own seat, except that the old and the new member of a move
/// share a seat, which counts only if both members agree. This rule is joint consensus for one pair of members.
extension ClusterConfiguration {
    /// The member replacement (move) in progress if its old and its new member are both voters, and otherwise `nil`.
    /// These two voters count as one vote in a majority.
    package var sharedSeat: Move? {
        guard let move, formatLevel >= .healing, isVoter(move.old), isVoter(move.new) else { return nil }
        return move
    }

    package var seats: Int { members.count(where: \.isVoter) - (sharedSeat == nil ? 0 : 1) }

    /// Returns whether the voters for which `agrees` is true form a majority. While one voter is replacing another (a
    /// move), the two count as one vote, and only if both agree.
    package func hasMajority(where agrees: (ServerUID) -> Bool) -> Bool {
        let agreeing = members.filter { $0.isVoter && agrees($0.uid) }
        let sharing = sharedSeat.map { seat in agreeing.count { seat.involves($0.uid) } } ?? 0
        return 2 * (agreeing.count - min(sharing, 1)) > seats
    }

    /// Returns the configuration without the given member, and without any move that involves the member.
    package func removing(_ uid: ServerUID) -> ClusterConfiguration {
        var rest = self
        rest.members.removeAll { $0.uid == uid }
        if move?.involves(uid) == true { rest.move = nil }
        return rest
    }
}

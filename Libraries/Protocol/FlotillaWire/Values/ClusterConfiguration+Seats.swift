/// Majorities count *seats*. Each voter has one, except during a move: then the old and the new member share a seat, which
/// counts only if both agree. That is joint consensus for one pair of members.
extension ClusterConfiguration {
    /// The two voters that share a seat.
    package var sharedSeat: Move? {
        guard let move, formatLevel >= .healing, isVoter(move.old), isVoter(move.new) else { return nil }
        return move
    }

    package var seats: Int { members.count(where: \.isVoter) - (sharedSeat == nil ? 0 : 1) }

    /// Whether the voters that agree have more than half of the seats.
    package func hasMajority(where agrees: (ServerUID) -> Bool) -> Bool {
        let agreeing = members.filter { $0.isVoter && agrees($0.uid) }
        let sharing = sharedSeat.map { seat in agreeing.count { seat.involves($0.uid) } } ?? 0
        return 2 * (agreeing.count - min(sharing, 1)) > seats
    }

    /// The configuration after the removal of a member. That ends its move.
    package func removing(_ uid: ServerUID) -> ClusterConfiguration {
        var rest = self
        rest.members.removeAll { $0.uid == uid }
        if move?.involves(uid) == true { rest.move = nil }
        return rest
    }
}

import FlotillaWire

/// Majorities of voters.
enum Quorum {
    /// The number of voters in a majority.
    static func size(voters: Int) -> Int { voters / 2 + 1 }

    /// The highest index that a majority has reached; zero without voters. There are few voters, so comparing each with
    /// each is faster than sorting, and needs no memory.
    ///
    /// - Parameter match: for a voter among the members, the last index at which its log durably matches the leader's.
    ///   Zero for any other member.
    @inline(__always)
    static func reached(voters: Int, members: Int, match: (_ member: Int) -> LogIndex) -> LogIndex {
        var reached = LogIndex.zero
        for member in 0..<members {
            let candidate = match(member)
            guard candidate > reached else { continue }
            var count = 0
            for other in 0..<members where match(other) >= candidate { count += 1 }
            if count > voters / 2 { reached = candidate }
        }
        return reached
    }
}

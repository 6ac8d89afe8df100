import FlotillaWire

/// What the voters of a cluster can do together.
package struct ClusterFitness: Sendable {
    private let voters: [(seat: ReportedMembership.Seat, fitness: MemberFitness)]

    package init(_ seats: [ReportedMembership.Seat], fitness: (ReportedMembership.Seat) -> MemberFitness) {
        voters = seats.filter(\.isVoter).map { ($0, fitness($0)) }
    }

    /// Returns whether the voters that have the ability form a majority. The two voters of a move count as one vote,
    /// and only if both have the ability.
    package func can(_ ability: MemberFitness.Ability) -> Bool {
        let able = voters.filter { $0.fitness.can(ability) }
        return 2 * Self.votes(of: able.map(\.seat)) > Self.votes(of: voters.map(\.seat))
    }

    private static func votes(of seats: [ReportedMembership.Seat]) -> Int {
        seats.count - (seats.contains(where: \.sharesVote) ? 1 : 0)
    }

    /// Returns the first of `abilities` that a majority has in `before`, but does not have here.
    package func loss(
        since before: ClusterFitness, of abilities: [MemberFitness.Ability] = MemberFitness.Ability.allCases
    ) -> MemberFitness.Ability? {
        abilities.first { before.can($0) && !can($0) }
    }

    /// The nodes whose lack of memory makes the cluster reject new data. Every running voter must have the memory,
    /// because a follower cannot refuse to apply entries.
    var nodesWithoutMemory: [NodeName] { nodes { $0.isNodeReached && $0.memory == .exhausted } }

    /// Returns the nodes of the voters that satisfy `isMeant`, sorted by name.
    func nodes(where isMeant: (MemberFitness) -> Bool) -> [NodeName] {
        voters.filter { isMeant($0.fitness) }.map(\.seat.node).sorted()
    }
}

import FlotillaWire

/// What one member of a cluster can do now.
///
/// Leaders and the command line both use this type, and each supplies the facts that it knows. An unknown fact never
/// makes a member unfit.
package struct MemberFitness: Equatable, Sendable {
    /// Something that a cluster needs from a majority of its voters.
    package enum Ability: CaseIterable, Sendable {
        case vote
        case store
        case apply
        /// The member's node has the disk space for the cluster's next command that adds data.
        case grow
        /// The member's node has enough disk space that it does not report a shortage for the cluster.
        case keepGrowing
    }

    /// How much memory or disk space is available for a cluster's growth.
    package enum Capacity: Comparable, Sendable {
        case exhausted, low, ample

        /// The growth that a cluster is assumed to need if it has not rejected a larger command.
        private static let smallestGrowth = 4_096

        /// Rates the free memory or disk space of a node.
        ///
        /// - Parameters:
        ///   - size: The amount of that resource that the cluster already uses.
        ///   - needing: The bytes that the cluster is known to need in addition, such as those of a rejected command.
        package init(_ space: FreeCapacity.Space?, size: Int, needing bytes: Int = 0) {
            guard let space else {
                self = .ample
                return
            }
            let needed = max(Self.smallestGrowth, bytes)
            let (grown, overflows) = size.addingReportingOverflow(needed)
            let available = space.availableBytes(toReach: overflows ? .max : grown)
            self = available < needed ? .exhausted : available / 8 < space.smallBytes ? .low : .ample
        }
    }

    /// Whether the leader's node is connected to the member's node.
    package var isNodeReached = true
    /// Whether the member is running and its leader reaches it.
    package var isReached = true
    /// Whether the member's node can write new log entries.
    package var storesEntries = true
    package var appliesEntries = true
    package var memory = Capacity.ample
    package var disk = Capacity.ample
    /// Whether the member's disk is too slow for a leader, or fails to write the member's files.
    package var hasUnfitDisk = false
    /// Whether the member reaches a majority of the voters.
    package var seesQuorum = true

    package init() {}

    /// The fitness of a member whose node is down.
    package static var absent: MemberFitness {
        var fitness = MemberFitness()
        (fitness.isNodeReached, fitness.isReached) = (false, false)
        return fitness
    }

    package func can(_ ability: Ability) -> Bool {
        switch ability {
        case .vote: isReached
        case .store: isReached && storesEntries
        case .apply: isReached && appliesEntries
        // A leader admits growth by the reports of the nodes, whether or not their members run.
        case .grow: isNodeReached && disk > .exhausted
        case .keepGrowing: isNodeReached && disk == .ample
        }
    }

    /// The number of ways in which the member is unfit. Members with a higher number are removed first.
    var shortcomings: Int {
        Ability.allCases.count { !can($0) } + [Capacity.low, .ample].count { memory < $0 }
    }

    /// Whether the member is a suitable target for an optional leadership transfer, such as one that balances leaders.
    package var canLead: Bool { appliesEntries && storesEntries && !hasUnfitDisk && seesQuorum }
}

extension MemberFitness.Ability {
    /// Describes a member that lacks the ability, in words that follow the member's name.
    package var lack: String {
        switch self {
        case .vote: "has no contact with its leader"
        case .store: "can't store log entries"
        case .apply: "applies no entries"
        case .grow, .keepGrowing: "has too little disk space for new data"
        }
    }
}

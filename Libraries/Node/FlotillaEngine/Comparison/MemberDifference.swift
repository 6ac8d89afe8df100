import FlotillaWire

/// A report that members of a cluster have diverged: they applied the same entries with the same code, but produced
/// different replies or states. Either the state machine is not deterministic, or memory was corrupted.
package struct MemberDifference: Sendable, Equatable {
    /// Why the first group wins.
    package enum Verdict: Sendable {
        /// The group contains a majority of the voters.
        case majority
        /// All voters have reported, and no majority agrees. The group contains the leader, whose replies clients have seen.
        case leader
        /// No group wins yet.
        case undecided

        var isFinal: Bool { self != .undecided }
    }

    /// The name of the cluster whose members have diverged.
    package var cluster: ClusterName
    /// Whether the divergence was found in the members' states, rather than in their replies.
    package var isOfState: Bool
    /// The first entry of the range whose replies differ.
    package var first: LogIndex
    /// The last entry of the range whose replies differ, or the entry after which the states differ.
    package var last: LogIndex
    /// The members, grouped so that the members of each group have the same checksum.
    package var groups: [[ServerID]]
    package var verdict: Verdict
}

extension MemberDifference: CustomStringConvertible {
    /// A one-line summary that names the cluster, the affected entries and the groups of members.
    package var description: String {
        let what = isOfState ? "their states after entry \(last)" : "their replies to entries \(first) to \(last)"
        let sides = groups.map { $0.map(\.description).joined(separator: " and ") }.joined(separator: " against ")
        let verdict =
            switch verdict {
            case .majority: "the first are a majority of the voters"
            case .leader: "no majority of the voters agrees, so the leader's state wins"
            case .undecided: "no majority of the voters agrees"
            }
        return "the members of \(cluster) diverge in \(what): \(sides); \(verdict)"
    }
}

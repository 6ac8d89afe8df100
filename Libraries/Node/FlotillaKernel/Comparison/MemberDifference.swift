import FlotillaWire

/// A report that members of a cluster have diverged: they applied the same entries with the same code, but produced
/// different replies or states. Either the state machine is not deterministic, or memory was corrupted.
package struct MemberDifference: Sendable, Equatable {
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
    /// Whether the first element of `groups` contains a majority of the cluster's voters.
    package var hasMajority: Bool
}

extension MemberDifference: CustomStringConvertible {
    /// A one-line summary that names the cluster, the affected entries and the groups of members.
    package var description: String {
        let what = isOfState ? "their states after entry \(last)" : "their replies to entries \(first) to \(last)"
        let sides = groups.map { $0.map(\.description).joined(separator: " and ") }.joined(separator: " against ")
        let verdict = hasMajority ? "the first are a majority of the voters" : "no majority of the voters agrees"
        return "the members of \(cluster) diverge in \(what): \(sides); \(verdict)"
    }
}

import FlotillaWire

/// Members of a cluster have applied the same entries with the same code, and have different replies or states now.
/// Either the state machine is not deterministic, or some memory was corrupted.
public struct MemberDifference: Sendable, Equatable {
    /// The cluster.
    public var cluster: ClusterName
    /// Whether the states differ, and not only replies.
    public var isOfState: Bool
    /// The first entry of the range whose replies differ.
    public var first: LogIndex
    /// The last entry of that range, or the one after which the states differ.
    public var last: LogIndex
    /// The members, grouped by equal results.
    public var groups: [[ServerID]]
    /// Whether the first group has a majority of all voters.
    public var hasMajority: Bool
}

extension MemberDifference: CustomStringConvertible {
    /// The cluster, the difference and the groups on one line.
    public var description: String {
        let what = isOfState ? "their states after entry \(last)" : "their replies to entries \(first) to \(last)"
        let sides = groups.map { $0.map(\.description).joined(separator: " and ") }.joined(separator: " against ")
        let verdict = hasMajority ? "the first are a majority of the voters" : "no majority of the voters agrees"
        return "the members of \(cluster) diverge in \(what): \(sides); \(verdict)"
    }
}

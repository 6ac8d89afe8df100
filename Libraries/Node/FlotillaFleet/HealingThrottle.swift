import FlotillaConsensus
import FlotillaWire

/// Limits the data copies and leadership transfers that the leaders on one node start automatically, so that healing
/// does not slow down clients. Also holds the `MemberReplacementPlanner` that these leaders share.
package struct HealingThrottle {
    /// How many clusters may copy their data to new members at a time.
    private static let copiesMax = 4
    private static let handoversPerSecond = 20

    package private(set) var planner = MemberReplacementPlanner()
    /// Rises when something has changed on which plans depend.
    package private(set) var version = 0
    /// The clusters that copy their data.
    package private(set) var copying: [ClusterID] = []
    private var handovers = (since: Instant(nanoseconds: 0), count: 0)

    package init() {}

    package mutating func update(_ planner: MemberReplacementPlanner) {
        guard planner != self.planner else { return }
        self.planner = planner
        version += 1
    }

    /// Takes a turn to copy a cluster's data, if one is free. A cluster makes one copy at a time.
    package mutating func beginCopy(of cluster: ClusterID) -> Bool {
        guard copying.count < Self.copiesMax, !copying.contains(cluster) else { return false }
        copying.append(cluster)
        return true
    }

    package mutating func endCopy(of cluster: ClusterID) { copying.removeAll { $0 == cluster } }

    /// Takes a turn to balance a leader, if one is left in this second.
    package mutating func beginHandover(at now: Instant) -> Bool {
        if handovers.since + .seconds(1) <= now { handovers = (now, 0) }
        handovers.count += 1
        return handovers.count <= Self.handoversPerSecond
    }
}

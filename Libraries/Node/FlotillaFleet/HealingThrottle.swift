import FlotillaConsensus
import FlotillaWire

/// Limits the data copies and leadership transfers that the leaders on one node start automatically, so that healing
/// does not slow down clients. Also holds the `MemberReplacementPlanner` that these leaders share.
package struct HealingThrottle {
    /// The maximum number of clusters led by this node that may copy their data to new members at the same time.
    private static let copiesMax = 4
    private static let handoversPerSecond = 20

    package private(set) var planner = MemberReplacementPlanner()
    /// Increases whenever `planner` changes, so that leaders know when their plans are out of date.
    package private(set) var version = 0
    /// The clusters that are currently copying their data to a new member.
    package private(set) var copying: [ClusterID] = []
    private var handovers = (since: Instant(nanoseconds: 0), count: 0)

    package init() {}

    package mutating func update(_ planner: MemberReplacementPlanner) {
        guard planner != self.planner else { return }
        self.planner = planner
        version += 1
    }

    /// Acquires one of the limited slots for copying a cluster's data to a new member. Returns `false` if no slot is
    /// free or the cluster already has a slot.
    package mutating func beginCopy(of cluster: ClusterID) -> Bool {
        guard copying.count < Self.copiesMax, !copying.contains(cluster) else { return false }
        copying.append(cluster)
        return true
    }

    package mutating func endCopy(of cluster: ClusterID) { copying.removeAll { $0 == cluster } }

    /// Counts a leadership transfer for balancing, and returns whether it is within the node's limit for the current
    /// second.
    package mutating func beginHandover(at now: Instant) -> Bool {
        if handovers.since + .seconds(1) <= now { handovers = (now, 0) }
        handovers.count += 1
        return handovers.count <= Self.handoversPerSecond
    }
}

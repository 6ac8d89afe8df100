import FlotillaConsensus
import FlotillaWire

/// Limits the data copies and leadership transfers that the leaders on one node start automatically, so that healing
/// does not slow down clients. Also holds the `MemberReplacementPlanner` that these leaders share.
package struct HealingThrottle {
    /// A copy of a cluster's data to a new member.
    package struct Copy {
        package let cluster: ClusterID
        package let member: ServerUID
        /// The index of the entry that added the member. The copy is complete when the member has that entry.
        package let index: LogIndex
        package let began: Instant

        package init(of cluster: ClusterID, to member: ServerUID, through index: LogIndex, at now: Instant) {
            (self.cluster, self.member, self.index, began) = (cluster, member, index, now)
        }
    }

    /// The maximum number of clusters led by this node that may copy their data to new members at the same time.
    private static let copiesMax = 4
    private static let handoversPerSecond = 20

    package private(set) var planner = MemberReplacementPlanner()
    /// Increases whenever `planner` changes, so that leaders know when their plans are out of date.
    package private(set) var version = 0
    package private(set) var copies: [Copy] = []
    /// The clusters that need a copy and have not begun it, in order of arrival. `queued` has the same elements.
    private var queue: [ClusterID] = []
    private var queued: Set<ClusterID> = []
    private var handovers = (since: Instant(nanoseconds: 0), count: 0)

    package init() {}

    package mutating func update(_ planner: MemberReplacementPlanner) {
        guard planner != self.planner else { return }
        self.planner = planner
        version += 1
    }

    /// Returns whether a cluster may begin a copy: a slot is free, and the cluster has no slot yet.
    package func hasSlot(for cluster: ClusterID) -> Bool {
        copies.count < Self.copiesMax && !copies.contains { $0.cluster == cluster }
    }

    package mutating func begin(_ copy: Copy) { copies.append(copy) }

    package mutating func endCopy(of cluster: ClusterID) { copies.removeAll { $0.cluster == cluster } }

    /// Adds a cluster to the end of the queue for slots, or removes the cluster. A waiting cluster keeps its place.
    package mutating func setWaiting(_ isWaiting: Bool, _ cluster: ClusterID) {
        if isWaiting {
            if queued.insert(cluster).inserted { queue.append(cluster) }
        } else if queued.remove(cluster) != nil, let place = queue.firstIndex(of: cluster) {
            queue.remove(at: place)
        }
    }

    /// The clusters that should try to begin their copies now. There are more of them than slots, because a replacement
    /// must first wait for a probe entry, and a slot should not stay unused meanwhile.
    package var next: [ClusterID] { copies.count < Self.copiesMax ? Array(queue.prefix(4 * Self.copiesMax)) : [] }

    /// Counts a leadership transfer for balancing, and returns whether it is within the node's limit for the current
    /// second.
    package mutating func beginHandover(at now: Instant) -> Bool {
        if handovers.since + .seconds(1) <= now { handovers = (now, 0) }
        handovers.count += 1
        return handovers.count <= Self.handoversPerSecond
    }
}

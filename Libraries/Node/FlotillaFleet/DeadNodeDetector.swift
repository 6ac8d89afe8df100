import FlotillaConsensus
import FlotillaWire

/// Declares other nodes dead, and rates the health of the remaining nodes, from this node's timers and the reports of
/// other nodes.
///
/// The timers are kept per node and not per leader, so elections do not reset them.
package struct DeadNodeDetector {
    package enum Health: Comparable, Sendable {
        case down
        /// The node is up, but is out of memory or disk space, or has a slow disk.
        case troubled
        case up
        /// The node has been up without resource problems for at least `stableAfter`.
        case stable
    }

    /// The nodes that are considered dead at one point in time.
    ///
    /// The result depends on the cluster. A node is dead for a cluster only if the node of one of that cluster's voters
    /// confirms that the node is unreachable.
    package struct Deaths: Equatable, Sendable {
        /// For each node that this node has been unable to reach for a while, the reachable nodes that also report it
        /// as unreachable.
        fileprivate var witnesses: [NodeID: Set<NodeID>] = [:]

        package init() {}

        package func isDead(_ node: NodeID, for cluster: ClusterConfiguration) -> Bool {
            witnesses[node].map { nodes in cluster.voters.contains { nodes.contains($0.nodeID) } } ?? false
        }

        /// Returns whether any reachable node confirms that `node` is dead, regardless of cluster membership.
        package func isDead(_ node: NodeID) -> Bool { witnesses[node] != nil }
    }

    private var wellSince: [NodeID: Instant] = [:]
    private var silentSince: [NodeID: Instant] = [:]
    private var reports: [NodeID: NodeReport] = [:]
    private let stableAfter: Duration
    private let deadAfter: Duration?

    /// Creates a detector that has no information about other nodes yet.
    ///
    /// - Parameter stableAfter: How long a node must be up without problems to be rated `stable`.
    /// - Parameter deadAfter: How long a node must be unreachable to be reported as dead, or `nil` to never declare a
    ///   node dead.
    package init(stableAfter: Duration, deadAfter: Duration?) {
        self.stableAfter = stableAfter
        self.deadAfter = deadAfter
    }

    /// The last report received from a node. The node may have gone down since.
    package subscript(node: NodeID) -> NodeReport? { reports[node] }

    package mutating func cameUp(_ node: NodeID, at now: Instant) {
        wellSince[node] = now
        silentSince[node] = nil
    }

    package mutating func wentDown(_ node: NodeID, at now: Instant) {
        wellSince[node] = nil
        silentSince[node] = now
    }

    package mutating func record(_ report: NodeReport, from node: NodeID, at now: Instant) {
        if reports.updateValue(report, forKey: node)?.isTroubled == true, isUp(node) { wellSince[node] = now }
    }

    package func isUp(_ node: NodeID) -> Bool { wellSince[node] != nil }

    /// Returns those of `nodes` that have been unreachable for at least `deadAfter`, which this node reports to its
    /// peers. For a node that has never been up, the time is measured from the first call that includes the node.
    package mutating func longSilent(among nodes: [NodeID], at now: Instant) -> [NodeID] {
        guard let deadAfter else { return [] }
        for node in nodes where !isUp(node) && silentSince[node] == nil { silentSince[node] = now }
        return nodes.filter { isSilent($0, for: deadAfter, at: now) }
    }

    private func isSilent(_ node: NodeID, for time: Duration, at now: Instant) -> Bool {
        silentSince[node].map { $0 + time <= now } ?? false
    }

    package func health(of node: NodeID, at now: Instant) -> Health {
        guard let since = wellSince[node] else { return .down }
        guard let report = reports[node] else { return .up }
        return report.isTroubled ? .troubled : since + stableAfter <= now ? .stable : .up
    }

    /// Returns the nodes that are considered dead. A node is dead if another node reports that it has been unreachable
    /// for `deadAfter`, and this node has itself been unable to reach it for the shorter of `stableAfter` and
    /// `deadAfter`.
    ///
    /// Relying on the reports of other nodes means that a restart of this node does not restart the full timeout. The
    /// shorter local timeout filters out stale reports.
    package func deaths(at now: Instant) -> Deaths {
        var deaths = Deaths()
        guard let deadAfter else { return deaths }
        for (witness, report) in reports where isUp(witness) {
            for node in report.silent where isSilent(node, for: min(stableAfter, deadAfter), at: now) {
                deaths.witnesses[node, default: []].insert(witness)
            }
        }
        return deaths
    }

    /// Returns the reachable node that reports being the leader of the given catalogue with the highest term, and that
    /// term.
    package func leader(of catalogue: ClusterID) -> (node: NodeID, term: Term)? {
        let leaders = reports.lazy.filter { $0.value.catalogue == catalogue && isUp($0.key) }
        return leaders.map { (node: $0.key, term: $0.value.term) }.max { ($0.term, $0.node) < ($1.term, $1.node) }
    }
}

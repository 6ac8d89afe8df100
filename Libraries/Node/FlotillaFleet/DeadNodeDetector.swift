import FlotillaConsensus
import FlotillaWire

/// Declares other nodes dead, and rates the health of the remaining nodes, from this node's timers and the reports of
/// other nodes.
///
/// The timers belong to the node and not to its leaders, so elections do not reset the timers.
package struct DeadNodeDetector {
    package enum Health: Comparable, Sendable {
        case down
        /// It is up, but it is full or has a slow disk.
        case troubled
        case up
        /// It has been up without trouble for a while.
        case stable
    }

    /// Which nodes are dead at one moment. The answer depends on the cluster, because only its voters are witnesses.
    package struct Deaths: Equatable, Sendable {
        /// For each node that this node has missed for a while, the reachable nodes that report a long silence.
        fileprivate var witnesses: [NodeID: Set<NodeID>] = [:]

        package init() {}

        package func isDead(_ node: NodeID, for cluster: ClusterConfiguration) -> Bool {
            witnesses[node].map { nodes in cluster.voters.contains { nodes.contains($0.nodeID) } } ?? false
        }

        /// The same question from a node without clusters, for which every reachable node is a witness.
        package func isDead(_ node: NodeID) -> Bool { witnesses[node] != nil }
    }

    private var wellSince: [NodeID: Instant] = [:]
    private var silentSince: [NodeID: Instant] = [:]
    private var reports: [NodeID: NodeReport] = [:]
    private let stableAfter: Duration
    private let deadAfter: Duration?

    /// - Parameter deadAfter: `nil` if no node is ever dead.
    package init(stableAfter: Duration, deadAfter: Duration?) {
        self.stableAfter = stableAfter
        self.deadAfter = deadAfter
    }

    /// The last report of a node, which may be down by now.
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

    /// Returns the nodes that this node must report as silent. The silence of a node that has never been up begins with
    /// the first call that names the node.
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

    /// The reports of other nodes cover a restart of this node. This node's own, shorter wait filters out stale reports.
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

    /// The node that is up and leads a catalogue in the latest term.
    package func leader(of catalogue: ClusterID) -> (node: NodeID, term: Term)? {
        let leaders = reports.lazy.filter { $0.value.catalogue == catalogue && isUp($0.key) }
        return leaders.map { (node: $0.key, term: $0.value.term) }.max { ($0.term, $0.node) < ($1.term, $1.node) }
    }
}

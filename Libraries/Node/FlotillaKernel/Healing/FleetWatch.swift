import FlotillaConsensus
import FlotillaWire

/// How long nodes have been well or silent, and what they report about each other.
struct FleetWatch {
    private var wellSince: [NodeID: Instant] = [:]
    private var silentSince: [NodeID: Instant] = [:]
    private var reports: [NodeID: NodeReport] = [:]
    private let start: Instant
    private let stableAfter: Duration
    private let deadAfter: Duration?

    init(stableAfter: Duration, deadAfter: Duration?, now: Instant) {
        self.stableAfter = stableAfter
        self.deadAfter = deadAfter
        start = now
    }

    /// The last report of a node, which may be down by now.
    subscript(node: NodeID) -> NodeReport? { reports[node] }

    mutating func cameUp(_ node: NodeID, at now: Instant) { wellSince[node] = now }

    mutating func wentDown(_ node: NodeID, at now: Instant) {
        wellSince[node] = nil
        silentSince[node] = now
    }

    mutating func take(_ report: NodeReport, from node: NodeID, at now: Instant) {
        if reports.updateValue(report, forKey: node)?.isTroubled == true, isUp(node) { wellSince[node] = now }
    }

    func isUp(_ node: NodeID) -> Bool { wellSince[node] != nil }

    /// Those of some nodes that this one has not heard for so long that it would call them dead.
    func longSilent(among nodes: [NodeID], at now: Instant) -> [NodeID] {
        guard let deadAfter else { return [] }
        return nodes.filter { !isUp($0) && (silentSince[$0] ?? start) + deadAfter <= now }
    }

    /// - Parameter fleet: the nodes of which a majority must report a node as silent before it counts as dead.
    func health(of node: NodeID, in fleet: [NodeID], at now: Instant) -> Planner.Node.Health {
        if let since = wellSince[node] {
            return reports[node]?.isTroubled == false && since + stableAfter <= now ? .stable : .up
        }
        let witnesses = fleet.count { isUp($0) && reports[$0]?.silent.contains(node) == true }
        return deadAfter != nil && 2 * witnesses > fleet.count ? .dead : .down
    }

    /// The node that is up and leads a catalogue in the latest term.
    func leader(of catalogue: ClusterID) -> (node: NodeID, term: Term)? {
        let leaders = reports.lazy.filter { $0.value.catalogue == catalogue && isUp($0.key) }
        return leaders.map { (node: $0.key, term: $0.value.term) }.max { ($0.term, $0.node) < ($1.term, $1.node) }
    }
}

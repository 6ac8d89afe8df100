import FlotillaWire

/// Remembers the last counter values of deleted and restarted members, so that the sum over a node's members never
/// decreases while the node runs. Prometheus would interpret a decrease as a counter reset.
struct CounterLedger {
    private struct Page {
        var incarnation: Incarnation
        /// The counter values of each member at the previous scrape.
        var servers: [ServerUID: [String: UInt64]] = [:]
        var retired: [String: UInt64] = [:]
    }

    private var pages: [String: Page] = [:]

    /// Discards the records of all nodes that are not in `nodes`.
    mutating func keep(_ nodes: Set<String>) { pages = pages.filter { nodes.contains($0.key) } }

    /// Records a node's current counters, and returns the totals of its deleted and restarted members by counter name.
    /// The caller adds these totals to the sums over the current members.
    mutating func retired(of node: String, _ overview: NodeOverview) -> [String: UInt64] {
        var page = pages[node] ?? Page(incarnation: overview.node.incarnation)
        if page.incarnation != overview.node.incarnation { page = Page(incarnation: overview.node.incarnation) }
        let now = Dictionary(overview.servers.map { ($0.uid, $0.counts) }) { first, _ in first }
        for (uid, old) in page.servers {
            let left = now[uid] ?? [:]
            // A lower or missing value means that the member was deleted, or was restarted and counts from zero again.
            for (name, count) in old where left[name] ?? 0 < count { page.retired[name, default: 0] &+= count }
        }
        page.servers = now
        pages[node] = page
        return page.retired
    }
}

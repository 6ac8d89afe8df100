import FlotillaFleet
import FlotillaServing
import FlotillaWire

/// Renders the status of the fleet as Prometheus metrics.
///
/// Members' counters are summed per node. Metrics of individual members are included only for the clusters that
/// `details` selects, so the number of time series does not grow with the number of clusters.
struct FleetMetrics {
    let fleet: Fleet
    let details: DetailFilter

    private static let states = [
        "leader", "follower", "nonVoter", "promotable", "preCandidate", "candidate", "removed", "halted", "lost",
        "stopped",
    ]

    /// Returns the complete metrics page in the given format.
    func text(_ format: MetricsText.Format) -> String {
        var text = MetricsText(format)
        text.addStartTime()
        for node in fleet.nodes { addNode(node, to: &text) }
        addProblems(to: &text)
        addClusters(to: &text)
        addDetails(fleet.clusters, to: &text)
        text.add(
            "flotilla_exporter_scrape_duration_seconds", .gauge, "How long it took to ask all nodes.", [], fleet.seconds
        )
        return text.text
    }

    // MARK: Nodes

    private func addNode(_ node: Fleet.Node, to text: inout MetricsText) {
        let label = ("node", node.name)
        text.add("flotilla_up", .gauge, "Whether the node answers.", [label], node.isUp ? 1 : 0)
        guard let overview = node.overview else { return }
        text.add(
            "flotilla_node_info", .gauge, "The node's identity and address; always 1.",
            [label, ("id", "\(overview.node.id)"), ("address", "\(overview.node.address)")], 1)
        if let release = overview.release {
            text.add(
                "flotilla_build_info", .gauge, "The release that the node runs; always 1.",
                [label, ("release", "\(release)")], 1)
        }
        text.add(
            "flotilla_node_incarnation", .gauge, "How often the node was started on its data directory.", [label],
            Double(overview.node.incarnation.rawValue))
        addPeers(overview, label, to: &text)
        for value in overview.values { text.add(value, prefix: "flotilla_", [label]) }
        addServers(of: node, overview, label, to: &text)
        for histogram in overview.histograms { text.add(histogram, [label]) }
    }

    /// Adds the metrics of a node's peers. A node that has returned with a new data directory can be listed twice under
    /// the same name, in which case the entry that is up is used.
    private func addPeers(_ overview: NodeOverview, _ label: MetricsText.Label, to text: inout MetricsText) {
        var seen: [String: NodeOverview.Peer] = [:]
        for peer in overview.peers where seen[peer.name.description]?.isUp != true {
            seen[peer.name.description] = peer
        }
        for (name, peer) in seen.sorted(by: { $0.key < $1.key }) {
            let labels = [label, ("peer", name)]
            text.add(
                "flotilla_peer_up", .gauge, "Whether the node takes another for up.", labels, peer.isUp ? 1 : 0)
            for value in peer.values { text.add(value, prefix: "flotilla_peer_", labels) }
        }
    }

    /// Adds one series for each slow state machine on a node. There are only a few such series, because each slow state
    /// machine uses at least a tenth of the node's time.
    private func addSlowMachines(of overview: NodeOverview, _ label: MetricsText.Label, to text: inout MetricsText) {
        let name = "slow_machine_nanoseconds"
        let slow = overview.servers.compactMap { server in server[name].map { ("\(server.cluster)", $0) } }
        if slow.isEmpty { text.add(NamedValue(name, 0), prefix: "flotilla_", [label]) }
        for (cluster, nanoseconds) in slow {
            text.add(NamedValue(name, nanoseconds), prefix: "flotilla_", [label, ("cluster", cluster)])
        }
    }

    /// Adds series for the ten clusters on a node with the highest event loop usage, tree size ratio, number of
    /// compacted triggers, and values of queues. If no cluster exceeds a metric's threshold, that
    /// metric has a single series with the value 0.
    private func addWorstClusters(of overview: NodeOverview, _ label: MetricsText.Label, to text: inout MetricsText) {
        func addWorst(_ name: String, _ help: String, above floor: Double, _ value: (NodeOverview.Server) -> Double) {
            let worst = overview.servers.map { ("\($0.cluster)", value($0)) }.filter { $0.1 > floor }.sorted {
                $0.1 > $1.1
            }
            if worst.isEmpty { text.add(name, .gauge, help, [label], 0) }
            for (cluster, value) in worst.prefix(10) {
                text.add(name, .gauge, help, [label, ("cluster", cluster)], value)
            }
        }
        addWorst(
            "flotilla_event_loop_ratio", "The share of the event loop's time that a cluster takes, if above 1 %.",
            above: 0.01
        ) {
            Double($0["event_loop_permille"] ?? 0) / 1_000
        }
        addWorst("flotilla_tree_used_ratio", "The share of max-bytes that a tree uses, if above half.", above: 0.5) {
            server in
            let used =
                server["tree_used_bytes"].map { Double($0) } ?? Double(server["tree_live_bytes"] ?? 0)
                + Double(server["tree_history_bytes"] ?? 0)
            return used / Double(max(1, server["tree_max_bytes"] ?? 1))
        }
        addWorst("flotilla_tree_compacted_triggers", MetricHelp.text(for: "tree_compacted_triggers"), above: 0) {
            Double($0["tree_compacted_triggers"] ?? 0)
        }
        addWorst("flotilla_queue_depth", "Messages of a queue that are ready, held or delayed.", above: 0) {
            Double($0.queueDepth ?? 0)
        }
        addWorst("flotilla_queue_dead_letters", MetricHelp.text(for: "queue_dead_letters"), above: 0) {
            Double($0["queue_dead_letters"] ?? 0)
        }
        addWorst("flotilla_queue_used_ratio", "The share of its limits that a queue uses, if above half.", above: 0.5) {
            $0.queueDepth == nil ? 0 : $0.usedRatio ?? 0
        }
        for name in ["queue_oldest_ready", "queue_unattended"] {
            addWorst("flotilla_\(name)_seconds", MetricHelp.text(for: "\(name)_nanoseconds"), above: 0) {
                // A member that lags behind may not know of the latest deliveries.
                $0.state == "leader" ? Double($0["\(name)_nanoseconds"] ?? 0) / 1e9 : 0
            }
        }
    }

    private func addServers(
        of node: Fleet.Node, _ overview: NodeOverview, _ label: MetricsText.Label, to text: inout MetricsText
    ) {
        for state in Self.states {
            text.add(
                "flotilla_servers_in_state", .gauge, "Servers of the node by what they are.",
                [label, ("state", state)],
                Double(overview.servers.count { $0.state == state }))
        }
        addSlowMachines(of: overview, label, to: &text)
        addWorstClusters(of: overview, label, to: &text)
        var sums = node.retired
        var behind: UInt64 = 0
        for server in overview.servers {
            behind = max(
                behind, (server["commit_index"] ?? 0) - min(server["commit_index"] ?? 0, server["applied_index"] ?? 0))
            for (name, count) in server.counts { sums[name, default: 0] &+= count }
        }
        for (name, sum) in sums.sorted(by: { $0.key < $1.key }) where overview[name] == nil {
            text.add(NamedValue(name, sum), prefix: "flotilla_", [label])
        }
        text.add(
            "flotilla_apply_lag_entries", .gauge,
            "Committed entries that are not applied, at the server of the node that has most of them.", [label],
            Double(behind))
    }

    // MARK: Clusters

    private func addProblems(to text: inout MetricsText) {
        for code in HealthProblem.Code.allCases {
            text.add(
                "flotilla_problems", .gauge, "The failures and warnings that 'flotilla health' reports.",
                [("code", code.rawValue), ("severity", code.severity.rawValue)], Double(fleet.count(of: code)))
        }
    }

    private func addClusters(to text: inout MetricsText) {
        text.add(
            "flotilla_clusters", .gauge, "Clusters with a member on a node that answers.", [],
            Double(fleet.clusterCount))
        text.add(
            "flotilla_clusters_without_leader", .gauge, "Clusters without a leader that a majority confirms.", [],
            Double(fleet.count(of: .noLeader)))
        text.add(
            "flotilla_clusters_short", .gauge, "Clusters with fewer voters than they should have.", [],
            Double(fleet.clusters.count { $0.shortage != nil }))
        let lags = fleet.lags
        for node in fleet.nodes where node.isUp {
            text.add(
                "flotilla_replication_lag_entries", .gauge,
                "Entries of leaders that are not durable on the node, at the server of it that lacks most.",
                [("node", node.name)], Double(lags[node.name] ?? 0))
        }
    }

    private func addDetails(_ clusters: [FleetCluster], to text: inout MetricsText) {
        var (shown, dropped) = (0, 0)
        for cluster in clusters where details.matches(cluster.name) {
            // Skip a `lost` member if its replacement exists on the same node, because both have the same name until
            // the `lost` member is removed.
            let working = Set(cluster.servers.filter { $0.server.state != "lost" }.map(\.server.id))
            for server in cluster.servers where server.server.state != "lost" || !working.contains(server.server.id) {
                guard shown < details.limit else {
                    dropped += 1
                    continue
                }
                shown += 1
                addDetails(of: server, in: cluster, to: &text)
            }
        }
        text.add(
            "flotilla_exporter_details_dropped", .gauge,
            "Servers that were asked for one by one and are above the limit.", [], Double(dropped))
    }

    private func addDetails(of member: FleetCluster.Server, in cluster: FleetCluster, to text: inout MetricsText) {
        var labels = [("node", member.node), ("cluster", cluster.name), ("server", "\(member.server.id)")]
        if let id = cluster.duplicateID { labels.append(("cluster_id", id.description)) }
        text.add(
            "flotilla_server_is_leader", .gauge, "Whether the server leads its cluster.", labels,
            member.server.state == "leader" ? 1 : 0)
        if let lag = member.lag {
            text.add(
                "flotilla_server_replication_lag_entries", .gauge,
                "Entries of the leader that are not durable at the server.", labels, Double(lag))
        }
        // Skip `event_loop_permille`, which is already exported as `flotilla_event_loop_ratio`.
        for value in member.server.values where value.name != "event_loop_permille" {
            text.add(value, prefix: "flotilla_server_", labels)
        }
    }
}

extension MetricsText {
    /// Adds a value reported by a node, and derives its type from its name. A name that ends in `_total` is a counter,
    /// and a value in `_nanoseconds` is converted to seconds.
    fileprivate mutating func add(_ value: NamedValue, prefix: String, _ labels: [Label]) {
        let help = MetricHelp.text(for: value.name)
        // Replace characters that Prometheus does not allow, because state machines can give their metrics arbitrary
        // names.
        var value = value
        value.name = String(value.name.map { $0.isASCII && ($0.isLetter || $0.isNumber) ? $0 : "_" })
        if value.name.hasSuffix("_nanoseconds") {
            let name = value.name.dropLast("_nanoseconds".count) + "_seconds"
            return add(prefix + name, .gauge, help, labels, Double(value.value) / 1e9)
        }
        let kind: Kind = value.name.hasSuffix("_total") ? .counter : .gauge
        add(prefix + value.name, kind, help, labels, Double(value.value))
    }

    fileprivate mutating func add(_ histogram: NamedHistogram, _ labels: [Label]) {
        let isTime = histogram.name.hasSuffix("_nanoseconds")
        let scale = isTime ? 1e9 : 1
        let name = isTime ? histogram.name.dropLast("_nanoseconds".count) + "_seconds" : histogram.name[...]
        add(
            "flotilla_" + name, histogram: MetricHelp.text(for: histogram.name), labels,
            bounds: histogram.bounds.map { Double($0) / scale }, counts: histogram.counts,
            sum: Double(histogram.sum) / scale)
    }
}

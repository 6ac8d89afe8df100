import FlotillaFleet
import FlotillaServing
import FlotillaWire
import Foundation
import Synchronization
import TestSupport
import Testing

@testable import FlotillaExporter

/// Builds sample members, nodes and fleets for the tests.
private enum Sample {
    static func server(
        _ cluster: String, on node: String, state: String, leader: String? = nil, last: UInt64 = 10,
        durable: UInt64 = 10, applied: UInt64 = 10, term: UInt64 = 2, commands: UInt64 = 0
    ) throws -> NodeOverview.Server {
        var server = NodeOverview.Server(
            id: try ServerID("\(cluster)@\(node)"), uid: ServerUID(high: 1, low: 1), cluster: try ClusterName(cluster),
            machine: "kv", state: state, leader: try leader.map { try ServerID("\(cluster)@\($0)") }, note: "",
            values: [
                NamedValue("term", term), NamedValue("last_index", last), NamedValue("durable_index", durable),
                NamedValue("commit_index", 10), NamedValue("applied_index", applied), NamedValue("members", 3),
                NamedValue("commands_total", commands), NamedValue("commit_latency_nanoseconds", 2_000_000),
            ])
        server.membership = try membership(UInt64(cluster.utf8.first ?? 0), on: ["n1", "n2", "n3"])
        return server
    }

    static func membership(_ number: UInt64, on nodes: [String]) throws -> ReportedMembership {
        ReportedMembership(
            cluster: ClusterID(high: 0, low: number), seats: try nodes.map { .init(node: try NodeName($0)) })
    }

    static func node(
        _ name: String, _ servers: [NodeOverview.Server], peers: [NodeOverview.Peer]? = nil
    ) throws -> Fleet.Node {
        let address = NodeAddress(host: name == "n2" ? "10.0.0.2" : "10.0.0.1", port: 7401)
        let peers =
            try peers
            ?? ["n1", "n2"].filter { $0 != name }.map {
                .init(name: try NodeName($0), address: address, isUp: true, values: [])
            }
        var histogram = NamedHistogram("commit_latency_nanoseconds", bounds: [1_000_000, 10_000_000])
        histogram.record(2_000_000, count: 5)
        let overview = NodeOverview(
            node: Hello.Node(
                id: NodeID(high: 1, low: 2), name: try NodeName(name), incarnation: Incarnation(4), address: address),
            values: [NamedValue("servers", UInt64(servers.count)), NamedValue("wal_last_sync_nanoseconds", 1_500_000)],
            peers: peers, servers: servers, histograms: [histogram])
        return Fleet.Node(name: name, address: address, overview: overview)
    }

    static func fleet() throws -> Fleet {
        Fleet(nodes: [
            try node(
                "n1",
                [
                    try server("a", on: "n1", state: "leader", leader: "n1", last: 50, durable: 50, commands: 7),
                    try server("b", on: "n1", state: "follower", applied: 4),
                ]),
            try node(
                "n2",
                [
                    try server("a", on: "n2", state: "follower", leader: "n1", durable: 30, commands: 2),
                    try server("b", on: "n2", state: "halted"),
                ]),
            Fleet.Node(name: "n3", address: NodeAddress(host: "10.0.0.3", port: 7401), failure: "refused"),
        ])
    }
}

extension Fleet {
    fileprivate init(nodes: [Node], seconds: Double = 0) {
        let silent = nodes.filter { !$0.isUp }.map {
            FleetObservation.Silence(name: try? NodeName($0.name), address: $0.address, reason: $0.failure ?? "")
        }
        self.init(FleetObservation(nodes: nodes.compactMap(\.overview), silent: silent), seconds: seconds)
    }
}

@Suite struct NodeListTests {
    @Test func `a stopped node is reported once, also if its endpoint is not the address that it advertises`() throws {
        let endpoint = FleetObservation.Silence(name: nil, address: NodeAddress(host: "alias", port: 1), reason: "")
        let node = FleetObservation.Silence(
            name: try NodeName("n3"), address: NodeAddress(host: "n3", port: 1), reason: "")
        #expect(Fleet(FleetObservation(nodes: [], silent: [endpoint, node, node])).nodes.map(\.name) == ["n3"])
        #expect(Fleet(FleetObservation(nodes: [], silent: [endpoint])).nodes.map(\.name) == ["alias:1"])
    }

    @Test(arguments: HealthProblem.Code.allCases)
    func `the runbook has a section for every problem`(code: HealthProblem.Code) {
        #expect(RunbookPage.html.contains(" id=\"\(code.runbookAnchor)\">"))
    }

    @Test func `the runbook's text stays text`() {
        let page = RunbookPage.page(of: "### Name\n\nUse `a <b>` and [this](#name).\n\n```sh\n# <c>\n```\n")
        #expect(page.contains(##"<p>Use <code>a &lt;b></code> and <a href="#name">this</a>."##))
        #expect(page.contains("<pre># &lt;c>\n</pre>"))
    }

    @Test func `the status page URL puts an IPv6 address in brackets`() throws {
        let six = try NodeAddress("[::1]:0")
        #expect(ExporterCommand.page(at: six, port: 9464, isEncrypted: false) == "http://[::1]:9464/")
        let four = try NodeAddress("127.0.0.1:0")
        #expect(ExporterCommand.page(at: four, port: 80, isEncrypted: true) == "https://127.0.0.1:80/")
    }
}

@Suite struct FleetMetricsTests {
    private func lines(_ fleet: Fleet, details: String? = nil, limit: Int = 100) -> Set<String> {
        let text = FleetMetrics(fleet: fleet, details: DetailFilter(pattern: details, limit: limit)).text(.prometheus)
        return Set(text.split(separator: "\n").map(String.init))
    }

    @Test func `a tree that uses over half of its limit gets a series with its cluster's name`() throws {
        var tree = try Sample.server("a", on: "n1", state: "leader")
        tree.values += [
            NamedValue("tree_live_bytes", 70), NamedValue("tree_history_bytes", 5), NamedValue("tree_max_bytes", 100),
        ]
        #expect(
            lines(Fleet(nodes: [try Sample.node("n1", [tree])])).filter { $0.hasPrefix("flotilla_tree_") }.sorted() == [
                "flotilla_tree_compacted_triggers{node=\"n1\"} 0",
                "flotilla_tree_used_ratio{node=\"n1\",cluster=\"a\"} 0.75",
            ])
    }

    @Test func `a cluster with high event loop usage gets a series with its name`() throws {
        var busy = try Sample.server("a", on: "n1", state: "leader")
        busy.values.append(NamedValue("event_loop_permille", 750))
        let shown = lines(Fleet(nodes: [try Sample.node("n1", [busy])]))
        #expect(shown.contains("flotilla_event_loop_ratio{node=\"n1\",cluster=\"a\"} 0.75"))
    }

    @Test func `a slow state machine gets a series with its name, and other nodes report 0`() throws {
        var slow = try Sample.server("a", on: "n1", state: "leader")
        slow.values.append(NamedValue("slow_machine_nanoseconds", 1_500_000))
        let shown = lines(Fleet(nodes: [try Sample.node("n1", [slow]), try Sample.node("n2", [])]))
        #expect(
            shown.filter { $0.hasPrefix("flotilla_slow_machine_seconds") }.sorted() == [
                "flotilla_slow_machine_seconds{node=\"n1\",cluster=\"a\"} 0.0015",
                "flotilla_slow_machine_seconds{node=\"n2\"} 0",
            ])
    }

    @Test func `by default, metrics cover nodes, sums and lags but not individual members`() throws {
        let shown = lines(try Sample.fleet())
        for line in [
            "flotilla_up{node=\"n1\"} 1", "flotilla_up{node=\"n3\"} 0", "flotilla_node_incarnation{node=\"n2\"} 4",
            "flotilla_commands_total{node=\"n1\"} 7", "flotilla_commands_total{node=\"n2\"} 2",
            "flotilla_servers_in_state{node=\"n1\",state=\"leader\"} 1",
            "flotilla_servers_in_state{node=\"n2\",state=\"halted\"} 1", "flotilla_clusters 2",
            #"flotilla_problems{code="no_leader",severity="failure"} 1"#,
            #"flotilla_problems{code="member_halted",severity="warning"} 1"#,
            "flotilla_clusters_without_leader 1", "flotilla_replication_lag_entries{node=\"n2\"} 20",
            "flotilla_replication_lag_entries{node=\"n1\"} 0", "flotilla_apply_lag_entries{node=\"n1\"} 6",
            "flotilla_wal_last_sync_seconds{node=\"n1\"} 0.0015",
            "flotilla_commit_latency_seconds_bucket{node=\"n1\",le=\"0.01\"} 5",
            "flotilla_commit_latency_seconds_sum{node=\"n1\"} 0.01", "flotilla_exporter_details_dropped 0",
        ] { #expect(shown.contains(line), "\(line)") }
        #expect(!shown.contains { $0.contains("cluster=") })
    }

    @Test(arguments: ["stopped", "removed", "lost"])
    func `a stopped, removed or lost member adds no replication lag`(state: String) throws {
        let fleet = Fleet(nodes: [
            try Sample.node("n1", [Sample.server("a", on: "n1", state: "leader", leader: "n1", last: 50)]),
            try Sample.node("n2", [Sample.server("a", on: "n2", state: state)]),
        ])
        #expect(lines(fleet).contains(#"flotilla_replication_lag_entries{node="n2"} 0"#))
    }

    @Test func `individual members are exported for the selected clusters, up to the limit`() throws {
        let fleet = try Sample.fleet()
        let one = lines(fleet, details: "a")
        #expect(one.contains("flotilla_server_is_leader{node=\"n1\",cluster=\"a\",server=\"a@n1\"} 1"))
        #expect(one.contains("flotilla_server_replication_lag_entries{node=\"n2\",cluster=\"a\",server=\"a@n2\"} 20"))
        #expect(one.contains("flotilla_server_commit_latency_seconds{node=\"n1\",cluster=\"a\",server=\"a@n1\"} 0.002"))
        #expect(!one.contains { $0.contains("cluster=\"b\"") })
        let few = lines(fleet, details: "*", limit: 3)
        #expect(few.count { $0.hasPrefix("flotilla_server_is_leader") } == 3)
        #expect(few.contains("flotilla_exporter_details_dropped 1"))
    }

    @Test func `a peer that is listed several times under one name yields no duplicate samples`() throws {
        let address = NodeAddress(host: "10.0.0.2", port: 1)
        let name = try NodeName("n2")
        let fleet = Fleet(nodes: [
            try Sample.node(
                "n1", [],
                peers: [
                    NodeOverview.Peer(
                        name: name, address: address, isUp: false, values: [NamedValue("suspicions_total", 9)]),
                    NodeOverview.Peer(
                        name: name, address: address, isUp: true, values: [NamedValue("suspicions_total", 1)]),
                    NodeOverview.Peer(name: name, address: address, isUp: false, values: []),
                ])
        ])
        let shown = FleetMetrics(fleet: fleet, details: DetailFilter(pattern: nil, limit: 0)).text(.prometheus)
        let samples = shown.split(separator: "\n").filter { $0.contains("peer=\"n2\"") }
        #expect(
            samples == [
                "flotilla_peer_up{node=\"n1\",peer=\"n2\"} 1",
                "flotilla_peer_suspicions_total{node=\"n1\",peer=\"n2\"} 1",
            ])
    }

    @Test func `a lost member and its replacement on the same node yield one sample`() throws {
        let corrupted = NodeOverview.Server(
            id: try ServerID("a@n1"), uid: ServerUID(high: 2, low: 2), cluster: try ClusterName("a"), machine: "kv",
            state: "lost", leader: nil, note: "damaged", values: [])
        let fleet = Fleet(nodes: [
            try Sample.node("n1", [corrupted, try Sample.server("a", on: "n1", state: "leader", leader: "n1")])
        ])
        let shown = FleetMetrics(fleet: fleet, details: DetailFilter(pattern: "*", limit: 100)).text(.prometheus)
        let samples = shown.split(separator: "\n").filter { $0.hasPrefix("flotilla_server_is_leader{") }
        #expect(samples == ["flotilla_server_is_leader{node=\"n1\",cluster=\"a\",server=\"a@n1\"} 1"])
    }

    @Test func `a state machine's metric does not override a built-in metric of the same name`() throws {
        var server = try Sample.server("a", on: "n1", state: "leader", leader: "n1", commands: 7)
        server.values += [NamedValue("commands_total", 100), NamedValue("jobs-done", 1), NamedValue("jobs_done", 2)]
        let fleet = Fleet(nodes: [try Sample.node("n1", [server])])
        let shown = FleetMetrics(fleet: fleet, details: DetailFilter(pattern: "*", limit: 100)).text(.prometheus)
        let samples = shown.split(separator: "\n").filter { !$0.hasPrefix("#") }.map { $0.split(separator: " ")[0] }
        #expect(Set(samples).count == samples.count, "no sample comes twice")
        #expect(shown.contains("\nflotilla_commands_total{node=\"n1\"} 7\n"))
    }

    @Test func `ten thousand clusters yield as many series as one cluster`() throws {
        let one = lines(Fleet(nodes: [try Sample.node("n1", [try Sample.server("a", on: "n1", state: "leader")])]))
        let servers = try (0..<10_000).map { try Sample.server("c\($0)", on: "n1", state: "leader", leader: "n1") }
        let many = lines(Fleet(nodes: [try Sample.node("n1", servers)]))
        #expect(many.count == one.count)
        let asked = lines(Fleet(nodes: [try Sample.node("n1", servers)]), details: "*", limit: 10)
        #expect(asked.contains("flotilla_exporter_details_dropped 9990"))
    }
}

@Suite struct DuplicateNameTests {
    private let ids = [ClusterID(high: 0, low: 1), ClusterID(high: 0, low: 2)]

    /// Returns a fleet with two clusters named `a`. The first has its leader on n1. The second has a single member,
    /// which knows of no leader.
    private func fleet(secondOn node: String, state: String) throws -> Fleet {
        var first = try Sample.server("a", on: "n1", state: "leader", leader: "n1", last: 900, durable: 900)
        var second = try Sample.server("a", on: node, state: state)
        second.uid = ServerUID(high: 2, low: 2)
        first.membership = try Sample.membership(1, on: ["n1"])
        second.membership = try Sample.membership(2, on: [node])
        let nodes = try ["n1", "n2"].map { name in
            try Sample.node(name, [first, second].filter { $0.id.node.description == name })
        }
        return Fleet(nodes: nodes)
    }

    private func lines(_ fleet: Fleet) -> [Substring] {
        FleetMetrics(fleet: fleet, details: DetailFilter(pattern: "*", limit: 9)).text(.prometheus).split(
            separator: "\n")
    }

    @Test(arguments: [("n2", "follower"), ("n1", "stopped")])
    func `clusters with the same name get ID labels`(node: String, state: String) throws {
        let fleet = try fleet(secondOn: node, state: state)
        let shown = lines(fleet)
        for line in [
            "flotilla_clusters 2", "flotilla_clusters_without_leader 1",
            #"flotilla_replication_lag_entries{node="n2"} 0"#,
            #"flotilla_server_is_leader{node="n1",cluster="a",server="a@n1",cluster_id="\#(ids[0])"} 1"#,
            #"flotilla_server_is_leader{node="\#(node)",cluster="a",server="a@\#(node)",cluster_id="\#(ids[1])"} 0"#,
        ] { #expect(shown.contains(line[...]), "\(line)") }
        #expect(FleetView(fleet).clusters.map(\.id) == ids.map(\.description))
    }

    @Test func `a lost member of a replaced cluster is not leaderless and adds no ID to the new cluster`() throws {
        let shown = lines(try fleet(secondOn: "n1", state: "lost"))
        #expect(shown.contains("flotilla_clusters 1") && shown.contains("flotilla_clusters_without_leader 0"))
        #expect(shown.contains(#"flotilla_server_is_leader{node="n1",cluster="a",server="a@n1"} 1"#))
    }
}

@Suite struct CounterLedgerTests {
    @Test func `counter sums do not decrease when members are deleted or restarted`() throws {
        var ledger = CounterLedger()
        func sum(_ servers: [NodeOverview.Server], incarnation: UInt64 = 4) throws -> UInt64 {
            var overview = try #require(try Sample.node("n1", servers).overview)
            overview.node.incarnation = Incarnation(incarnation)
            let retired = ledger.retired(of: "n1", overview)["commands_total"] ?? 0
            return servers.reduce(retired) { $0 + ($1["commands_total"] ?? 0) }
        }
        var other = try Sample.server("b", on: "n1", state: "leader", commands: 5)
        other.uid = ServerUID(high: 2, low: 2)
        #expect(try sum([Sample.server("a", on: "n1", state: "leader", commands: 7), other]) == 12)
        #expect(try sum([other]) == 12, "a is gone")
        #expect(try sum([Sample.server("a", on: "n1", state: "leader", commands: 2), other]) == 14, "and comes back")
        #expect(try sum([Sample.server("a", on: "n1", state: "leader", commands: 1), other]) == 15, "and begins anew")
        #expect(try sum([other], incarnation: 5) == 5, "with its node everything begins anew")
    }

    @Test func `a state machine's metric with a built-in counter's name does not inflate the sums`() throws {
        var server = try Sample.server("a", on: "n1", state: "leader", commands: 7)
        server.values.append(NamedValue("commands_total", 100))
        let overview = try #require(try Sample.node("n1", [server]).overview)
        var ledger = CounterLedger()
        _ = ledger.retired(of: "n1", overview)
        let retired = ledger.retired(of: "n1", overview)
        #expect(retired.isEmpty, "nothing has changed")
    }
}

@Suite(.realTime) struct FleetViewTests {
    @Test func `the view reports troubled clusters and nodes, and can be searched and limited`() throws {
        let view = FleetView(try Sample.fleet()).page()
        #expect(view.clusters.map(\.name) == ["b", "a"], "both lack a member, and b also lacks a leader")
        #expect(view.problems.map(\.code).starts(with: ["unreachable", "no_leader"]) && view.failures == 3)
        #expect(view.clusters[0].leader == nil && view.leaderless == 1 && view.clusterCount == 2)
        #expect(view.nodes.map(\.isUp) == [true, true, false] && view.nodes[2].failure == "refused")
        #expect(view.problems.contains { $0.message == "member b@n2 is halted" } && view.nodes[1].lag == 20)
        #expect(view.clusters[1].members.map(\.lag) == [0, 20])
        #expect(view.page(search: "B").clusters.map(\.name) == ["b"])
        let short = view.page(limit: 1)
        #expect(short.clusters.count == 1 && short.matching == 2)
    }

    /// Returns a fleet of single-member clusters, given each cluster's name and the metrics of its leader.
    private func fleet(_ clusters: KeyValuePairs<String, [String: UInt64]>) throws -> Fleet {
        let servers = try clusters.map { name, values in
            var server = try Sample.server(name, on: "n1", state: "leader", leader: "n1")
            server.values = values.map(NamedValue.init)
            server.membership = try Sample.membership(1, on: ["n1"])
            return server
        }
        return Fleet(nodes: [try Sample.node("n1", servers)])
    }

    @Test func `clusters can be sorted by size, limit and load, and full clusters count as troubled`() throws {
        let view = FleetView(
            try fleet([
                "busy": ["live_bytes": 10, "event_loop_permille": 400], "large": ["live_bytes": 9_000],
                "queue": ["queue_bytes": 20, "queue_bytes_max": 99, "queue_messages_max": 2, "queue_dead_letters": 2],
                "tree": ["live_bytes": 120, "tree_max_bytes": 100],
            ]))
        func names(_ order: FleetView.Order) -> [String] { view.page(order: order, limit: 3).clusters.map(\.name) }
        #expect(names(.trouble) == ["queue", "tree", "busy"] && view.troubled == 2)
        #expect(names(.size) == ["large", "tree", "queue"] && names(.used) == ["tree", "queue", "busy"])
        #expect(names(.name) == ["busy", "large", "queue"] && view.page(order: .loop).clusters[0].loopRatio == 0.4)
    }

    @Test func `a cluster that rejects puts on a full node is in trouble, and the page names the cause`() throws {
        var node = try #require(try fleet(["tree": ["state_bytes": 1 << 20]]).nodes.first)
        node.overview?.freeCapacity.memory = FreeCapacity.Space(freeBytes: 0, bytesWithReserve: 0, smallBytes: 100)
        let view = FleetView(Fleet(nodes: [node]))
        #expect(view.troubled == 1 && view.failures == 1 && view.problems.map(\.runbook) == ["flotillagrowthrefused"])
    }

    @Test func `a queue shows its depth and its dead letters`() throws {
        let fleet = try fleet(["jobs": ["queue_messages_ready": 4, "queue_messages_held": 1, "queue_dead_letters": 2]])
        #expect(FleetView(fleet).clusters.map { [$0.queueDepth, $0.deadLetters] } == [[5, 2]])
        let metrics = FleetMetrics(fleet: fleet, details: DetailFilter(pattern: nil, limit: 0)).text(.prometheus)
        #expect(metrics.contains(#"flotilla_queue_depth{node="n1",cluster="jobs"} 5"#))
    }

    @Test func `a queue shows the age of its oldest ready message, and how full it is`() throws {
        let fleet = try fleet([
            "jobs": [
                "queue_messages_ready": 9, "queue_messages_max": 10, "queue_bytes": 1, "queue_bytes_max": 99,
                "queue_oldest_ready_nanoseconds": 7_000_000_000, "queue_unattended_nanoseconds": 2_000_000_000,
            ]
        ])
        #expect(FleetView(fleet).clusters.map(\.oldestReadySeconds) == [7])
        let metrics = FleetMetrics(fleet: fleet, details: DetailFilter(pattern: nil, limit: 0)).text(.prometheus)
        for (name, value) in [("oldest_ready_seconds", "7"), ("unattended_seconds", "2"), ("used_ratio", "0.9")] {
            #expect(metrics.contains(#"flotilla_queue_\#(name){node="n1",cluster="jobs"} \#(value)"#))
        }
    }

    @Test func `a node shows the fuller of its disks`() throws {
        var node = try Sample.node("n1", [])
        #expect(FleetView(Fleet(nodes: [node])).nodes[0].diskBytes == nil)
        node.overview?.values = [
            "disk_bytes": 900, "disk_free_bytes": 90, "wal_disk_bytes": 10, "wal_disk_free_bytes": 5,
        ]
        .map(NamedValue.init)
        #expect(FleetView(Fleet(nodes: [node])).nodes[0].diskFreeBytes == 90)
    }

    @Test func `the view of one cluster has the values of each member`() throws {
        let values = ClusterValues(named: "a", in: try Sample.fleet())
        #expect(values.servers.map(\.state) == ["leader", "follower"])
        #expect(values.values.first { $0.name == "durable_index" }?.numbers == ["50", "30"])
        #expect(ClusterValues(named: "no/name", in: try Sample.fleet()).servers.isEmpty)
    }

    @Test(.timeLimit(.minutes(1))) func `a slow fleet gets a cached view and a background refresh`() async throws {
        let (count, (answers, answer)) = (Counter(), AsyncStream<Void>.makeStream())
        let views = FleetViews(timeout: .zero) {
            let number = count.value.add(1, ordering: .relaxed).newValue
            if number == 2 { for await _ in answers {} }
            return Fleet(nodes: [], seconds: Double(number))
        }
        while count.value.load(ordering: .relaxed) < 2 { #expect(await views.current().fleet.seconds == 1) }
        #expect(await views.current().fleet.seconds == 1 && count.value.load(ordering: .relaxed) == 2)
        answer.finish()
        while await views.current().fleet.seconds == 1 { await Task.yield() }
    }

    private final class Counter: Sendable {
        let value = Atomic(0)
    }

    @Test func `a member that no node reports counts as missing`() throws {
        let clusters = FleetView(try Sample.fleet()).clusters
        #expect(clusters.map(\.missingCount) == [1, 1] && clusters.map(\.missingNodes) == [["n3"], ["n3"]])
    }

    @Test func `diverged members mark a cluster as troubled even if it has a leader`() throws {
        func fleet(differing: UInt64) throws -> Fleet {
            let servers = try ["a", "b"].map { name in
                var server = try Sample.server(name, on: "n1", state: "leader", leader: "n1")
                server.values = [NamedValue("members_differ", name == "b" ? differing : 0)]
                server.membership = try Sample.membership(1, on: ["n1"])
                server.note = differing == 1 && name == "b" ? "they differ" : ""
                return server
            }
            return Fleet(nodes: [try Sample.node("n1", servers)])
        }
        let view = FleetView(try fleet(differing: 1)).page()
        #expect(view.clusters.map(\.name) == ["b", "a"] && view.clusters.map(\.hasTrouble) == [true, false])
        #expect(view.problems.map(\.code) == ["members_differ"] && view.clusters[0].members[0].note != nil)
        #expect(FleetView(try fleet(differing: 0)).problems.isEmpty)
    }
}

@Suite struct DetailFilterTests {
    @Test func `without a pattern nothing matches`() {
        #expect(!DetailFilter(pattern: nil, limit: 1).matches("a"))
        #expect(DetailFilter(pattern: "a*", limit: 1).matches("ab"))
        #expect(DetailFilter(pattern: "a, b*", limit: 1).matches("bc"))
    }
}

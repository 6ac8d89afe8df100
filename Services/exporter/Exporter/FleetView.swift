import FlotillaFleet
import FlotillaWire
import Foundation

/// The response of `/fleet.json`: the status of the fleet in the form that the status page displays.
struct FleetView: Encodable {
    struct Problem: Encodable {
        var code: String
        var severity: String
        var cluster: String?
        var message: String
        /// The anchor of the section of the runbook that says what to do.
        var runbook: String
    }

    struct Node: Encodable {
        var name: String
        var address: String
        var isUp: Bool
        /// The reason why the request to the node failed; `nil` if the node responded.
        var failure: String?
        var servers: Int
        var leaders: Int
        /// Cumulative counters, from which the status page computes rates.
        var commands: UInt64
        var queries: UInt64
        var writtenBytes: UInt64
        var memoryBytes: UInt64
        /// The node's release. This and the following optional values are `nil` if the node has not reported them.
        var release: String?
        var uptimeSeconds: Double?
        /// The connections that count towards `maxConnections`.
        var connections: UInt64?
        var maxConnections: UInt64?
        var residentBytes: UInt64?
        var memoryLimitBytes: UInt64?
        var stateBytes: UInt64?
        var stateMaxBytes: UInt64?
        /// The size and free space of the node's disk. If the write-ahead log is on a separate disk, the values
        /// describe the fuller of the two disks.
        var diskBytes: UInt64?
        var diskFreeBytes: UInt64?
        var lag: UInt64
        /// The time in seconds that the last write-ahead log batch took to become durable.
        var lastSync: Double
        /// The histogram of the commit latency: the buckets' upper bounds in seconds, and their counts.
        var latencyBounds: [Double]
        var latencyCounts: [UInt64]
        /// The problems of the node that concern no particular cluster.
        var problems: [String]
    }

    struct Member: Encodable {
        var node: String
        var state: String
        var lag: UInt64?
        var applied: UInt64
        var note: String?
    }

    struct Cluster: Encodable {
        var name: String
        /// The cluster ID, if another cluster has the same name.
        var id: String?
        var machine: String
        var leader: String?
        /// Whether the cluster has any problem, and whether it has a failure.
        var hasTrouble: Bool
        var isFailing: Bool
        var commands: UInt64
        var members: [Member]
        /// The number of members that no node has reported, and the nodes of those members.
        var missingCount: Int
        var missingNodes: [String]
        /// The leader's explanation of why the cluster has too few voters; `nil` if it has enough.
        var shortage: String?
        /// The size of the cluster's state, the state machine's byte limit, and the used fraction of its byte or
        /// message limit, whichever is higher.
        var bytes: UInt64
        var limitBytes: UInt64?
        var usedRatio: Double?
        /// The largest fraction of a node's event loop time that a member of the cluster has recently used.
        var loopRatio: Double
        /// The waiting messages and the dead letters of a queue; `nil` for other state machines.
        var queueDepth: UInt64?
        var deadLetters: UInt64?
        /// How long a queue's oldest ready message has been ready.
        var oldestReadySeconds: UInt64?
    }

    /// The sort order of the clusters. Every order except `name` lists troubled clusters or the highest values first.
    enum Order: String {
        case trouble, name, size, used, loop
    }

    /// When the nodes were queried, in milliseconds since 1970.
    var time: Int64
    /// The first problems of each kind, and the numbers of all failures and all warnings.
    var problems: [Problem]
    var failures: Int
    var warnings: Int
    var nodes: [Node]
    /// The numbers of all clusters, of clusters without a leader, of clusters with any problem, and of clusters that
    /// match the search.
    var clusterCount: Int
    var leaderless: Int
    var troubled: Int
    var matching: Int
    /// The clusters to display.
    var clusters: [Cluster]

    /// Creates a view that contains all clusters of the fleet, sorted by name.
    init(_ fleet: Fleet) {
        time = Int64(fleet.time.timeIntervalSince1970 * 1_000)
        problems = fleet.health.problems.abridged(to: 5).shown.map {
            Problem(
                code: $0.code.rawValue, severity: $0.severity.rawValue, cluster: $0.cluster?.description,
                message: $0.message, runbook: $0.code.runbookAnchor)
        }
        (failures, warnings) = (fleet.health.failures.count, fleet.health.warnings.count)
        let lags = fleet.lags
        nodes = fleet.nodes.map { Node($0, lag: lags[$0.name] ?? 0, in: fleet) }
        clusterCount = fleet.clusterCount
        leaderless = fleet.count(of: .noLeader)
        clusters = fleet.clusters.map { Cluster($0) }
        matching = clusters.count
        troubled = clusters.count(where: \.hasTrouble) + fleet.absentClusterCount
    }

    /// Returns a copy of the view with the clusters filtered, sorted and limited for display.
    ///
    /// - Parameters:
    ///   - search: text that a cluster's name must contain, ignoring case.
    ///   - limit: the maximum number of clusters.
    func page(search: String = "", order: Order = .trouble, limit: Int = 100) -> FleetView {
        let wanted = search.isEmpty ? clusters : clusters.filter { $0.name.localizedCaseInsensitiveContains(search) }
        let weights = wanted.map { $0.weight(in: order) }
        var page = self
        page.matching = wanted.count
        // The sort is stable, so clusters of equal weight stay in order of their names.
        page.clusters = wanted.indices.sorted { weights[$0] > weights[$1] }.prefix(limit).map { wanted[$0] }
        return page
    }
}

extension FleetView.Node {
    fileprivate init(_ node: Fleet.Node, lag: UInt64, in fleet: Fleet) {
        let overview = node.overview
        let latency = overview?.histograms.first { $0.name == "commit_latency_nanoseconds" }
        func sum(_ name: String) -> UInt64 { overview?.servers.reduce(0) { $0 &+ ($1[name] ?? 0) } ?? 0 }
        let disks = ["disk", "wal_disk"].compactMap { name -> (bytes: UInt64, free: UInt64)? in
            guard let bytes = overview?["\(name)_bytes"], let free = overview?["\(name)_free_bytes"] else { return nil }
            return (bytes, free)
        }
        let uptime = overview?["start_time_seconds"].map { max(0, fleet.time.timeIntervalSince1970 - Double($0)) }
        let problems = node.isUp ? fleet.health.problems.filter { $0.cluster == nil && $0.node == node.name } : []
        let disk = disks.min { Double($0.free) * Double($1.bytes) < Double($1.free) * Double($0.bytes) }
        self.init(
            name: node.name, address: "\(overview?.node.address ?? node.address)", isUp: node.isUp,
            failure: node.failure,
            servers: overview?.servers.count ?? 0, leaders: overview?.servers.count { $0.state == "leader" } ?? 0,
            commands: sum("commands_total"), queries: sum("queries_total"),
            writtenBytes: overview?["wal_written_bytes_total"] ?? 0,
            memoryBytes: overview?["memory_table_bytes"] ?? 0, release: overview?.release.map { "\($0)" },
            uptimeSeconds: uptime, connections: overview?.countedConnections,
            maxConnections: overview?["max_connections"],
            residentBytes: overview?["resident_memory_bytes"], memoryLimitBytes: overview?["memory_limit_bytes"],
            stateBytes: overview?["state_bytes"], stateMaxBytes: overview?["state_max_bytes"],
            diskBytes: disk?.bytes, diskFreeBytes: disk?.free, lag: lag,
            lastSync: Double(overview?["wal_last_sync_nanoseconds"] ?? 0) / 1e9,
            latencyBounds: latency?.bounds.map { Double($0) / 1e9 } ?? [], latencyCounts: latency?.counts ?? [],
            problems: problems.map(\.message))
    }
}

extension FleetView.Cluster {
    fileprivate init(_ cluster: FleetCluster) {
        let servers = cluster.servers.map(\.server)
        let (leader, missing) = (cluster.observed.leader, cluster.observed.missingNodes.map(\.description))
        let latest = leader ?? servers.max { $0["applied_index"] ?? 0 < $1["applied_index"] ?? 0 }
        self.init(
            name: cluster.name, id: cluster.duplicateID?.description, machine: servers[0].machine,
            leader: cluster.problems.contains { $0.code == .noLeader } ? nil : leader?.id.description,
            hasTrouble: !cluster.problems.isEmpty, isFailing: cluster.problems.contains { $0.severity == .failure },
            commands: cluster.servers.reduce(0) { $0 &+ ($1.server["commands_total"] ?? 0) },
            members: cluster.servers.map { member in
                FleetView.Member(
                    node: member.node, state: member.server.state, lag: member.lag,
                    applied: member.server["applied_index"] ?? 0,
                    note: member.server.note.isEmpty || member.server.note == cluster.shortage
                        ? nil : member.server.note)
            }, missingCount: missing.count, missingNodes: missing, shortage: cluster.shortage,
            bytes: servers.map(\.size).max() ?? 0, limitBytes: servers.compactMap(\.limit).max(),
            usedRatio: servers.compactMap(\.usedRatio).max(),
            loopRatio: Double(servers.compactMap { $0["event_loop_permille"] }.max() ?? 0) / 1_000,
            queueDepth: latest?.queueDepth, deadLetters: latest?["queue_dead_letters"],
            oldestReadySeconds: latest?["queue_oldest_ready_nanoseconds"].map { $0 / 1_000_000_000 })
    }

    fileprivate func weight(in order: FleetView.Order) -> Double {
        switch order {
        case .trouble: isFailing ? 2 : hasTrouble ? 1 : 0
        case .name: 0
        case .size: Double(bytes)
        case .used: usedRatio ?? -1
        case .loop: loopRatio
        }
    }
}

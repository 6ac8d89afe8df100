import FlotillaWire
import Foundation

/// The fleet as the page shows it.
struct FleetView: Encodable {
    struct Node: Encodable {
        var name: String
        var address: String
        var isUp: Bool
        /// Why it does not answer.
        var failure: String?
        var servers: Int
        var leaders: Int
        /// Counts, from which the page works out rates.
        var commands: UInt64
        var queries: UInt64
        var writtenBytes: UInt64
        var memoryBytes: UInt64
        var lag: UInt64
        /// Seconds that the last batch took to become durable.
        var lastSync: Double
        /// The commit latency's buckets: bounds in seconds, and counts.
        var latencyBounds: [Double]
        var latencyCounts: [UInt64]
        /// What is wrong with it, a phrase each.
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
        /// Its identity, if another cluster has the same name.
        var id: String?
        var machine: String
        var leader: String?
        var hasTrouble: Bool
        var commands: UInt64
        var members: [Member]
        /// How many members no node shows, and their nodes as far as they are known.
        var missingCount: Int
        var missingNodes: [String]
        /// What it waits for, if it has too few voters.
        var shortage: String?
    }

    /// When the nodes were asked, in milliseconds since 1970.
    var time: Int64
    var nodes: [Node]
    /// How many clusters there are, how many of them have no leader, and how many fit what was asked for.
    var clusterCount: Int
    var leaderless: Int
    var matching: Int
    /// Those that are shown, the ones in trouble first.
    var clusters: [Cluster]

    /// The view of a fleet.
    ///
    /// - Parameters:
    ///   - search: only clusters with this in their name.
    ///   - limit: how many clusters at most.
    init(_ fleet: Fleet, search: String = "", limit: Int = 100) {
        let all = fleet.clusters
        var lags: [String: UInt64] = [:]
        for cluster in all {
            for server in cluster.servers { lags[server.node] = max(lags[server.node] ?? 0, server.lag ?? 0) }
        }
        time = Int64(fleet.time.timeIntervalSince1970 * 1_000)
        nodes = fleet.nodes.map { Node($0, lag: lags[$0.name] ?? 0) }
        clusterCount = all.count { !$0.isReplaced }
        leaderless = all.count(where: \.lacksLeader)
        let wanted = all.filter { search.isEmpty || $0.name.localizedCaseInsensitiveContains(search) }
        matching = wanted.count
        let ordered = wanted.filter(\.hasTrouble) + wanted.filter { !$0.hasTrouble }
        clusters = ordered.prefix(limit).map { Cluster($0) }
    }
}

extension FleetView.Node {
    fileprivate init(_ node: Fleet.Node, lag: UInt64) {
        let overview = node.overview
        let latency = overview?.histograms.first { $0.name == "commit_latency_nanoseconds" }
        func sum(_ name: String) -> UInt64 { overview?.servers.reduce(0) { $0 &+ ($1[name] ?? 0) } ?? 0 }
        self.init(
            name: node.name, address: "\(overview?.node.address ?? node.address)", isUp: node.isUp,
            failure: node.failure,
            servers: overview?.servers.count ?? 0, leaders: overview?.servers.count { $0.state == "leader" } ?? 0,
            commands: sum("commands_total"), queries: sum("queries_total"),
            writtenBytes: overview?["wal_written_bytes_total"] ?? 0,
            memoryBytes: overview?["memory_table_bytes"] ?? 0, lag: lag,
            lastSync: Double(overview?["wal_last_sync_nanoseconds"] ?? 0) / 1e9,
            latencyBounds: latency?.bounds.map { Double($0) / 1e9 } ?? [], latencyCounts: latency?.counts ?? [],
            problems: overview.map { Self.problems(of: $0) } ?? [])
    }

    private static func problems(of overview: NodeOverview) -> [String] {
        var problems: [String] = []
        if overview["wal_disk_full"] == 1 { problems.append("disk full") }
        if overview["wal_limit_reached"] == 1 { problems.append("log limit reached") }
        if overview["candidate_disk"] == 1 { problems.append("the fleet counts on another disk") }
        if overview["catalogue_unreachable"] == 1 { problems.append("no leader of the catalogue of names") }
        let halted = overview.servers.count { $0.state == "halted" }
        if halted > 0 { problems.append("\(halted) halted") }
        if let lost = overview["lost_servers"], lost > 0 { problems.append("\(lost) damaged") }
        if let names = overview["duplicate_names"], names > 0 { problems.append("\(names) with a duplicate name") }
        let differing = overview.servers.count { $0["members_differ"] == 1 }
        if differing > 0 { problems.append("\(differing) with members that differ") }
        for peer in overview.peers {
            guard let missing = peer.values.first(where: { $0.name == "missing_members" })?.value, missing > 0 else {
                continue
            }
            problems.append("\(peer.name) came back empty: \(missing) members missing")
        }
        var seen: Set<String> = []
        let apart = overview.peers.sorted { $0.isUp && !$1.isUp }.filter {
            seen.insert($0.name.description).inserted && !$0.isUp
        }
        if !apart.isEmpty {
            problems.append("not connected to " + apart.map(\.name.description).joined(separator: ", "))
        }
        return problems
    }
}

extension FleetView.Cluster {
    fileprivate init(_ cluster: FleetCluster) {
        self.init(
            name: cluster.name, id: cluster.namesakeID?.description, machine: cluster.machine, leader: cluster.leader,
            hasTrouble: cluster.hasTrouble,
            commands: cluster.servers.reduce(0) { $0 &+ ($1.server["commands_total"] ?? 0) },
            members: cluster.servers.map { member in
                FleetView.Member(
                    node: member.node, state: member.server.state, lag: member.lag,
                    applied: member.server["applied_index"] ?? 0,
                    note: member.server.note.isEmpty || member.server.note == cluster.shortage
                        ? nil : member.server.note)
            }, missingCount: cluster.missingCount, missingNodes: cluster.missingNodes, shortage: cluster.shortage)
    }
}

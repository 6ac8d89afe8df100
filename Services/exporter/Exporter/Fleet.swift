import FlotillaWire
import Foundation

/// The status of all nodes, as collected by one scrape.
struct Fleet: Sendable {
    /// The status of one node.
    struct Node: Sendable {
        /// The node's name, or its address while the name is unknown.
        var name: String
        var address: NodeAddress
        /// The status and metrics that the node has reported; `nil` if the node did not respond.
        var overview: NodeOverview?
        /// The reason why the request to the node failed; `nil` if the node responded.
        var failure: String?
        /// The counter totals of the node's deleted and restarted members (see `CounterLedger`).
        var retired: [String: UInt64] = [:]

        var isUp: Bool { overview != nil }
    }

    /// The nodes, sorted by name and without duplicates.
    var nodes: [Node]
    /// When the nodes were queried, and how many seconds the queries took.
    var time = Date.now
    var seconds = 0.0
    var identities = ClusterIdentities()
}

/// The status of a cluster, assembled from its members on the nodes that have responded.
struct FleetCluster: Sendable {
    /// The status of one member of the cluster.
    struct Server: Sendable {
        var node: String
        var server: NodeOverview.Server
        /// The number of entries in the leader's log that are not yet durable on this member; `nil` if the cluster has
        /// no leader or the member is not running.
        var lag: UInt64?
    }

    var name: String
    /// The cluster ID if it is needed to distinguish this cluster from another with the same name, and otherwise `nil`.
    var namesakeID: ClusterID?
    /// Whether all remaining members are `lost` or removed, and another, working cluster now has the same name.
    var isReplaced = false
    var machine: String
    /// The leader according to the member with the highest term, among the members that know of a leader.
    var leader: String?
    var servers: [Server]
    /// The nodes of the members that no node has reported, as far as the cluster list identifies them.
    var missingNodes: [String]

    /// The number of configured members that no node has reported.
    var missingCount: Int {
        max(0, Int(clamping: servers.compactMap { $0.server["members"] }.max() ?? 0) - servers.count)
    }

    /// Whether no member knows of a leader. Always `false` if only `lost` or removed members remain and another working
    /// cluster now has the same name (`isReplaced`).
    var lacksLeader: Bool { leader == nil && !isReplaced }

    /// Whether the cluster has a member that is running or can be restarted.
    fileprivate var lives: Bool { servers.contains { $0.server.state != "lost" && $0.server.state != "removed" } }

    /// Whether the cluster needs attention: it has no leader, is under-replicated or full, or has a member that is
    /// missing, halted, `lost`, diverged or unable to write snapshots.
    var hasTrouble: Bool {
        leader == nil || servers.contains { $0.server.state == "halted" || $0.server.state == "lost" }
            || servers.contains { $0.server["members_differ"] == 1 } || missingCount > 0 || shortage != nil
            || isFull || servers.contains { $0.server["snapshot_failing"] == 1 }
    }

    /// Whether the state machine has reached its own size limit, and therefore rejects commands that add data.
    var isFull: Bool { servers.contains { $0.server.usedRatio ?? 0 >= 1 } }

    /// The leader's explanation of why the cluster has too few voters; `nil` if it has enough.
    var shortage: String? { servers.first { $0.server["short"] == 1 }?.server.note }
}

extension Fleet {
    /// Returns whether the node was removed with `node forget`, which is assumed if all other nodes respond and none of
    /// them lists the node as a peer.
    static func isForgotten(_ name: String, by nodes: [Node]) -> Bool {
        let others = nodes.filter { $0.name != name }
        return !others.isEmpty
            && others.allSatisfy { node in
                guard let peers = node.overview?.peers else { return false }
                return !peers.contains { $0.name.description == name }
            }
    }

    /// The clusters, sorted by name and then by ID.
    var clusters: [FleetCluster] {
        var servers: [ClusterName: [FleetCluster.Server]] = [:]
        for node in nodes {
            for server in node.overview?.servers ?? [] {
                servers[server.cluster, default: []].append(FleetCluster.Server(node: node.name, server: server))
            }
        }
        return servers.sorted { $0.key < $1.key }.flatMap { clusters(named: $0, $1) }
    }

    private func clusters(named name: ClusterName, _ servers: [FleetCluster.Server]) -> [FleetCluster] {
        let groups = Dictionary(grouping: servers) { identities.cluster(of: $0.server) }
        let all = groups.sorted { $0.key?.description ?? "" < $1.key?.description ?? "" }.map { id, members in
            (id, FleetCluster(name: name.description, members: members, nodes: identities.nodes(of: id, named: name)))
        }
        let livingCount = all.count { $1.lives }
        return all.map { id, cluster in
            var cluster = cluster
            cluster.isReplaced = livingCount > 0 && !cluster.lives
            // If only one cluster with the name is working, omit its ID, so that leftover members of an earlier cluster
            // don't change its metric labels.
            if all.count > 1, livingCount > 1 || !cluster.lives { cluster.namesakeID = id }
            return cluster
        }
    }
}

extension FleetCluster {
    /// Derives a cluster's leader and replication lag from the status of its members. `members` must not be empty.
    ///
    /// - Parameter nodes: the nodes on which the cluster should have members; empty if unknown.
    init(name: String, members: [Server], nodes: [String]) {
        self.name = name
        missingNodes = nodes.filter { node in !members.contains { $0.node == node } }
        machine = members[0].server.machine
        let knowing = members.filter { $0.server.leader != nil }
        let latest = knowing.max { ($0.server["term"] ?? 0) < ($1.server["term"] ?? 0) }
        leader = latest?.server.leader?.description
        let leading = members.filter { $0.server.state == "leader" }
            .max { ($0.server["term"] ?? 0) < ($1.server["term"] ?? 0) }
        let end = leading?.server["last_index"]
        servers = members.map { member in
            var member = member
            // Report no lag for a stopped, removed or `lost` member, because it does not take part in replication.
            guard let durable = member.server["durable_index"],
                !["stopped", "removed", "lost"].contains(member.server.state)
            else { return member }
            member.lag = end.map { $0 > durable && member.server.state != "leader" ? $0 - durable : 0 }
            return member
        }
    }
}

extension NodeOverview.Server {
    /// Returns the member's metric with the given name, or `nil` if the member does not report it.
    subscript(name: String) -> UInt64? { values.first { $0.name == name }?.value }

    /// The size in bytes that counts towards the state machine's limit. For state machines other than queues and trees,
    /// the size of the state on disk.
    var size: UInt64 { self["queue_bytes"] ?? self["tree_used_bytes"] ?? self["live_bytes"] ?? 0 }
    var limit: UInt64? { self["tree_max_bytes"] ?? self["queue_bytes_max"] }

    /// The used fraction of the state machine's byte limit or message limit, whichever is higher; `nil` if there is no
    /// limit.
    var usedRatio: Double? {
        guard let limit else { return nil }
        let bytes = Double(size) / Double(max(1, limit))
        guard let most = self["queue_messages_max"] else { return bytes }
        let messages = ["queue_messages_ready", "queue_messages_held", "queue_messages_delayed", "queue_dead_letters"]
        return max(bytes, messages.reduce(0) { $0 + Double(self[$1] ?? 0) } / Double(max(1, most)))
    }

    /// The member's counters (the metrics whose names end in `_total`), by name. If a state machine's metric has the
    /// same name as a built-in metric, the built-in metric is listed first and is used.
    var counts: [String: UInt64] {
        Dictionary(values.lazy.filter { $0.name.hasSuffix("_total") }.map { ($0.name, $0.value) }) { first, _ in first
        }
    }
}

extension NodeOverview {
    /// Returns the node's metric with the given name, or `nil` if the node does not report it.
    subscript(name: String) -> UInt64? { values.first { $0.name == name }?.value }
}

import FlotillaWire
import Foundation

/// All nodes, as they were seen at one moment.
struct Fleet: Sendable {
    /// A node.
    struct Node: Sendable {
        /// Its name; the address where it is looked for, as long as nobody knows its name.
        var name: String
        var address: NodeAddress
        /// What it says of itself; `nil` when it does not answer.
        var overview: NodeOverview?
        /// Why it does not.
        var failure: String?
        /// What was counted of servers that the node does not show any more.
        var retired: [String: UInt64] = [:]

        var isUp: Bool { overview != nil }
    }

    /// The nodes in the order of their names, none twice.
    var nodes: [Node]
    /// When they were asked, and how long that took.
    var time = Date.now
    var seconds = 0.0
    var identities = ClusterIdentities()
}

/// A cluster, as its members on the nodes that answer show it.
struct FleetCluster: Sendable {
    /// A member.
    struct Server: Sendable {
        var node: String
        var server: NodeOverview.Server
        /// How many entries of the leader's log are not durable here; `nil` where nobody leads.
        var lag: UInt64?
    }

    var name: String
    /// Its identity, if another cluster has the same name.
    var namesakeID: ClusterID?
    /// Whether only lost or removed servers are left of it, and a cluster that lives has its name now.
    var isReplaced = false
    var machine: String
    /// Who leads, by the member of the highest term that knows.
    var leader: String?
    var servers: [Server]
    /// The nodes of members that no node shows, as far as they are known.
    var missingNodes: [String]

    /// How many of its members no node shows.
    var missingCount: Int {
        max(0, Int(clamping: servers.compactMap { $0.server["members"] }.max() ?? 0) - servers.count)
    }

    /// Whether it should have a leader, and no member knows one.
    var lacksLeader: Bool { leader == nil && !isReplaced }

    /// Whether it has a member that runs, or can be started again.
    fileprivate var lives: Bool { servers.contains { $0.server.state != "lost" && $0.server.state != "removed" } }

    /// Whether something of it is not as it should be.
    var hasTrouble: Bool {
        leader == nil || servers.contains { $0.server.state == "halted" || $0.server.state == "lost" }
            || servers.contains { $0.server["members_differ"] == 1 } || missingCount > 0 || shortage != nil
            || isFull || servers.contains { $0.server["snapshot_failing"] == 1 }
    }

    /// Whether its machine refuses to grow, since it has reached a limit of its own.
    var isFull: Bool { servers.contains { $0.server.usedRatio ?? 0 >= 1 } }

    /// What its leader says if it has too few voters.
    var shortage: String? { servers.first { $0.server["short"] == 1 }?.server.note }
}

extension Fleet {
    /// Whether all other nodes answer and none of them knows this one. Then an operator has had them forget it.
    static func isForgotten(_ name: String, by nodes: [Node]) -> Bool {
        let others = nodes.filter { $0.name != name }
        return !others.isEmpty
            && others.allSatisfy { node in
                guard let peers = node.overview?.peers else { return false }
                return !peers.contains { $0.name.description == name }
            }
    }

    /// The clusters, in the order of their names and identities.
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
            // The remains of an earlier cluster don't change the labels of the one that lives.
            if all.count > 1, livingCount > 1 || !cluster.lives { cluster.namesakeID = id }
            return cluster
        }
    }
}

extension FleetCluster {
    /// - Parameter nodes: where it has members, if that is known.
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
            // One that takes part in nothing is not behind.
            guard let durable = member.server["durable_index"],
                !["stopped", "removed", "lost"].contains(member.server.state)
            else { return member }
            member.lag = end.map { $0 > durable && member.server.state != "leader" ? $0 - durable : 0 }
            return member
        }
    }
}

extension NodeOverview.Server {
    /// What is counted of it under a name.
    subscript(name: String) -> UInt64? { values.first { $0.name == name }?.value }

    /// The bytes that its machine's limit counts, or else those that its state needs on disk.
    var size: UInt64 { self["queue_bytes"] ?? self["tree_used_bytes"] ?? self["live_bytes"] ?? 0 }
    var limit: UInt64? { self["tree_max_bytes"] ?? self["queue_bytes_max"] }

    /// How much of its machine's nearest limit is used; `nil` without a limit.
    var usedRatio: Double? {
        guard let limit else { return nil }
        let bytes = Double(size) / Double(max(1, limit))
        guard let most = self["queue_messages_max"] else { return bytes }
        let messages = ["queue_messages_ready", "queue_messages_held", "queue_messages_delayed", "queue_dead_letters"]
        return max(bytes, messages.reduce(0) { $0 + Double(self[$1] ?? 0) } / Double(max(1, most)))
    }

    /// What only grows while it runs, by name. A state machine may give its values names that the node has too: those of
    /// the node come first, and count.
    var counts: [String: UInt64] {
        Dictionary(values.lazy.filter { $0.name.hasSuffix("_total") }.map { ($0.name, $0.value) }) { first, _ in first
        }
    }
}

extension NodeOverview {
    /// What is counted of the node under a name.
    subscript(name: String) -> UInt64? { values.first { $0.name == name }?.value }
}

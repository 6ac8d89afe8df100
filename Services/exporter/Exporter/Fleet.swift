import FlotillaFleet
import FlotillaWire
import Foundation

/// The status of all nodes, as collected by one scrape.
struct Fleet: Sendable {
    /// The status of one node.
    struct Node: Sendable {
        /// The node's name, or the address of an endpoint that no known node accounts for.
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
    /// The clusters, sorted by name and then by ID.
    let clusters: [FleetCluster]
    let health: FleetHealth
    /// The number of clusters that exist, but have no member on a responding node.
    let absentClusterCount: Int
    /// When the nodes were queried, and how many seconds the queries took.
    let time = Date.now
    let seconds: Double

    init(_ observation: FleetObservation, seconds: Double = 0) {
        let observed = ObservedFleet(observation)
        (health, self.seconds) = (FleetHealth(observed), seconds)
        absentClusterCount = observation.lostClusters.count
        let silent = observed.silentNodes.isEmpty ? observed.silentEndpoints : observed.silentNodes
        let up = observed.nodes.map { Node(name: "\($0.node.name)", address: $0.node.address, overview: $0) }
        let down = silent.map {
            Node(name: $0.name?.description ?? "\($0.address)", address: $0.address, failure: $0.reason)
        }
        nodes = (up + down).sorted { $0.name < $1.name }
        let problems = Dictionary(grouping: health.problems, by: \.cluster)
        clusters = observed.clusters.map { cluster in
            FleetCluster(cluster, problems: problems[cluster.name, default: []].filter { $0.clusterID == cluster.id })
        }
    }

    /// The number of clusters that have a member on a responding node, without those that another cluster has replaced.
    var clusterCount: Int { clusters.count { !$0.observed.isReplaced } }

    func count(of code: HealthProblem.Code) -> Int { health.problems.count { $0.code == code } }

    /// For each node, the most entries that one of its members lacks.
    var lags: [String: UInt64] {
        Dictionary(clusters.flatMap(\.servers).map { ($0.node, $0.lag ?? 0) }, uniquingKeysWith: max)
    }
}

/// The status of a cluster, with the lag of its members and its problems.
struct FleetCluster: Sendable {
    /// The status of one member of the cluster.
    struct Server: Sendable {
        var node: String
        var server: NodeOverview.Server
        /// The number of entries in the leader's log that are not yet durable on this member; `nil` if the cluster has
        /// no leader or the member is not running.
        var lag: UInt64?
    }

    let observed: ObservedCluster
    let servers: [Server]
    let problems: [HealthProblem]

    init(_ cluster: ObservedCluster, problems: [HealthProblem]) {
        (observed, self.problems) = (cluster, problems)
        let end = cluster.leader?["last_index"]
        servers = cluster.servers.map { server in
            var member = Server(node: "\(server.id.node)", server: server)
            guard server.isRunning, let end, let durable = server["durable_index"] else { return member }
            member.lag = end > durable && server.state != "leader" ? end - durable : 0
            return member
        }
    }

    var name: String { observed.name.description }

    /// The cluster ID if it is needed to distinguish this cluster from another with the same name, and otherwise `nil`.
    var duplicateID: ClusterID? { observed.needsID ? observed.id : nil }

    /// The leader's explanation of why the cluster has too few voters; `nil` if it has enough.
    var shortage: String? { observed.servers.first { $0["short"] == 1 }?.note }
}

extension NodeOverview.Server {
    /// The member's counters (the metrics whose names end in `_total`), by name. If a state machine's metric has the
    /// same name as a built-in metric, the built-in metric is listed first and is used.
    var counts: [String: UInt64] {
        Dictionary(values.lazy.filter { $0.name.hasSuffix("_total") }.map { ($0.name, $0.value) }) { first, _ in first
        }
    }
}

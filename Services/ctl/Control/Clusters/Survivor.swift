import FlotillaClient
import FlotillaWire

/// A server whose node has answered, with what `server shrink` needs to compare it with others.
struct Survivor: Sendable {
    var id: ServerID
    var uid: ServerUID
    var cluster: ClusterID
    /// A word for people, such as "stopped".
    var state: String
    var leader: ServerID?
    /// The members of its cluster, and how many of them vote, as this server knows them.
    var members: [ServerID]
    var voters: Int
    var isVoter: Bool
    /// The last entry of its log.
    var end: (term: UInt64, index: UInt64)
    /// An entry that is known to be committed.
    var committed: UInt64

    var isLeader: Bool { leader == id }
    /// Whether its log is unknown, because it is damaged or was left behind.
    var isLost: Bool { state == "lost" }
}

extension Survivor {
    fileprivate init(_ server: ServerSummary) {
        let configuration = server.configuration
        self.init(
            id: server.id, uid: server.uid, cluster: server.cluster, state: "\(server.state)", leader: server.leader,
            members: configuration.members.map(\.id), voters: configuration.voters.count,
            isVoter: server.state != .removed && configuration.isVoter(server.uid),
            end: (server.lastTerm.rawValue, server.lastIndex.rawValue), committed: server.applied.rawValue)
    }

    fileprivate init(_ server: NodeOverview.Server, of cluster: FleetState.Cluster) {
        self.init(
            id: server.id, uid: server.uid, cluster: cluster.id, state: server.state,
            leader: server.state == "stopped" ? nil : server.leader, members: cluster.members,
            voters: Int(clamping: server["voters"] ?? .max),
            isVoter: !["removed", "nonVoter", "promotable"].contains(server.state),
            end: (server["last_term"] ?? 0, server["last_index"] ?? 0), committed: server["commit_index"] ?? 0)
    }
}

extension FlotillaClient {
    /// Asks a node for its servers of one name. That needs only the right to observe that cluster.
    func survivors(named id: ServerID) async throws -> [Survivor] {
        if let servers = try await servers(named: id) { return servers.map(Survivor.init) }
        // A node before release 0.3 shows its logs only in its overview, which needs the right to all clusters.
        async let (overview, clusters) = (overview(of: id.node), clusters())
        return try await FleetState(nodes: [overview], clusters: clusters).clusters.compactMap { cluster in
            cluster.servers[id.node].flatMap { $0.id == id ? Survivor($0, of: cluster) : nil }
        }
    }
}

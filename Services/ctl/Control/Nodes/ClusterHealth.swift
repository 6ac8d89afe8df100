import FlotillaClient
import FlotillaWire

/// Finds the clusters that have no working leader or cannot commit writes, for `flotilla health`.
struct ClusterHealth {
    /// The number of clusters that were checked.
    private(set) var count = 0
    private(set) var problems: [HealthProblem] = []
    /// The clusters of which only removed members are left. Only the catalogue knows whether they were deleted.
    private(set) var leftovers: [ClusterName] = []

    /// Checks all clusters in `list`.
    ///
    /// - Parameter fullNodes: the nodes that are out of memory or disk space for log entries.
    init(_ list: FlotillaClient.ClusterList, fullNodes: Set<NodeName>) {
        let running = Set(list.clusters.filter { list.presence(of: $0.id) == .running }.map(\.name))
        for cluster in list.clusters {
            let servers = list.servers[cluster.id, default: []]
            if servers.contains(where: { $0.state == .ending }) { continue }
            switch list.presence(of: cluster.id) {
            case .running:
                record(cluster.name, Self.leaderProblem(among: servers))
                if let problem = Self.writeProblem(among: servers, fullNodes: fullNodes) { problems.append(problem) }
            case .stopped: record(cluster.name, "its members are stopped")
            // Ignore leftover members of an earlier cluster if a running cluster now has the same name.
            case _ where running.contains(cluster.name): continue
            case _ where servers.allSatisfy { $0.state == .removed }: leftovers.append(cluster.name)
            case .lost, .removed: record(cluster.name, "its members are lost")
            }
        }
    }

    private mutating func record(_ name: ClusterName, _ reason: String?) {
        count += 1
        guard let reason else { return }
        problems.append(
            HealthProblem(code: .noLeader, cluster: "\(name)", message: "cluster \(name) has no leader: \(reason)"))
    }

    /// Returns a problem if a cluster has a leader, but has no majority without the members on `fullNodes`, which
    /// cannot store new entries.
    static func writeProblem(among servers: [ServerSummary], fullNodes: Set<NodeName>) -> HealthProblem? {
        let full = servers.filter { fullNodes.contains($0.node) }
        guard let name = full.first?.name, leaderProblem(among: servers) == nil,
            leaderProblem(among: servers.filter { !fullNodes.contains($0.node) }) != nil
        else { return nil }
        let nodes = full.map(\.node.description).sorted().joined(separator: ", ")
        return HealthProblem(
            code: .noWriteQuorum, cluster: "\(name)",
            message: "cluster \(name) rejects writes: memory or write-ahead log space is used up on \(nodes)")
    }

    /// Returns why a cluster has no leader, or `nil` if it has a leader. A leader notices a lost quorum only after a
    /// delay, so a majority of the voters must confirm its claim.
    static func leaderProblem(among servers: [ServerSummary]) -> String? {
        let running = servers.filter { [.leading, .running, .halted].contains($0.state) }
        guard let leader = running.filter({ $0.state == .leading }).max(by: { $0.term < $1.term }) else {
            let halted = running.count { $0.state == .halted }
            return "\(running.count.counted("running member")) responded" + (halted > 0 ? " (\(halted) halted)" : "")
        }
        let supporters = Set(running.filter { $0.term == leader.term && $0.leader?.node == leader.node }.map(\.uid))
        if leader.configuration.hasMajority(where: supporters.contains) { return nil }
        return "no majority of the voters confirms \(ServerID(cluster: leader.name, node: leader.node))"
    }
}

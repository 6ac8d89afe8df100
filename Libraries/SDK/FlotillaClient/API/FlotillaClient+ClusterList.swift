import FlotillaWire
import NIOCore

/// Lists of clusters. A list shows what the nodes that answer have at one moment. It serves to plan, and proves nothing about
/// a cluster that is not in it.
extension FlotillaClient {
    /// Lists the clusters of all nodes that answer, in order of their names. Use `clusterList` to learn which nodes did
    /// not answer.
    public func clusters(timeout: Duration? = nil) async throws -> [ClusterPage.Cluster] {
        try await clusterList(timeout: timeout).clusters
    }

    /// Lists the clusters of all nodes that answer, in order of their names, and these nodes.
    ///
    /// - Throws: `FlotillaError` if no node has answered.
    public func clustersAndSources(
        timeout: Duration? = nil
    ) async throws -> (clusters: [ClusterPage.Cluster], nodes: Set<NodeName>) {
        let list = try await clusterList(timeout: timeout)
        return (list.clusters, list.nodes)
    }

    /// The clusters of a fleet, and the nodes that are missing from the list.
    public struct ClusterList: Sendable {
        /// One row for each identity, in order of the names. It is what the leader says, or else the member with the latest
        /// term. Clusters whose servers are all stopped or lost are listed too.
        public var clusters: [ClusterPage.Cluster]
        /// The nodes that have answered.
        public var nodes: Set<NodeName>
        /// The nodes that have not. Clusters whose members are all on these nodes are missing.
        public var silent: [SilentNode]
        /// The servers of each cluster. Those on nodes before release 0.3 are missing.
        public var servers: [ClusterID: [ServerSummary]] = [:]
        /// The clusters that such a node has listed. It lists only those with a running server.
        var listedByOlderNodes: Set<ClusterID> = []

        /// What there is of a cluster.
        public enum Presence: String, Sendable {
            /// Some member runs.
            case running
            /// Some member can be started again.
            case stopped
            /// There is only the data of members that were removed.
            case removed
            /// There are only servers that are damaged or were left behind.
            case lost
        }

        /// How many voters a cluster has and what it waits for, if its leader says that it has too few.
        public func shortage(of cluster: ClusterID) -> String? {
            servers[cluster]?.first { $0.state == .leading && !$0.shortage.isEmpty }?.shortage
        }

        /// Why the leader of a cluster has lately cancelled a copy, or why no node accepts its next step.
        package func obstacle(of cluster: ClusterID) -> String? {
            servers[cluster]?.first { $0.state == .leading && !$0.obstacle.isEmpty }?.obstacle
        }

        /// What the nodes that have answered have of a cluster in the list.
        public func presence(of cluster: ClusterID) -> Presence {
            let states = Set(servers[cluster, default: []].map(\.state))
            if listedByOlderNodes.contains(cluster) || !states.isSubset(of: [.stopped, .removed, .lost]) {
                return .running
            }
            return states.contains(.stopped) ? .stopped : states.contains(.removed) ? .removed : .lost
        }
    }

    /// Lists the clusters of the whole fleet: of the endpoints, and of all nodes that these know.
    ///
    /// - Throws: `FlotillaError` if no node has answered.
    public func clusterList(timeout: Duration? = nil) async throws -> ClusterList {
        let deadline = deadline(timeout)
        let (connected, missing) = try await wholeFleet(deadline)
        let answers = await askEach(connected) { try await self.rows(at: $0, deadline) }
        var list = ClusterList(
            clusters: [], nodes: Set(answers.filter { $0.silence == nil }.map(\.node.name)),
            silent: missing + answers.compactMap(\.silence))
        if list.nodes.isEmpty, let first = answers.first { _ = try first.result.get() }
        var best: [ClusterID: (row: Row, node: NodeName)] = [:]
        for answer in answers {
            for row in answer.value ?? [] {
                let id = row.cluster.id
                if let server = row.server {
                    list.servers[id, default: []].append(server)
                } else {
                    list.listedByOlderNodes.insert(id)
                }
                if best[id].map({ $0.row.rank(on: $0.node) < row.rank(on: answer.node.name) }) ?? true {
                    best[id] = (row, answer.node.name)
                }
            }
        }
        list.clusters = best.values.map(\.row.cluster).sorted { ($0.name, $0.id) < ($1.name, $1.id) }
        return list
    }

    /// A cluster as one server knows it.
    private struct Row: Sendable {
        var cluster: ClusterPage.Cluster
        /// `nil` from a node of an earlier release.
        var server: ServerSummary?

        /// The higher it is, the more likely the row is up to date.
        func rank(on node: NodeName) -> (Int, Int, Term, Int, LogIndex) {
            (
                cluster.leader?.node == node ? 1 : 0, server?.isAlive ?? true ? 1 : 0, server?.term ?? .zero,
                cluster.leader == nil ? 0 : 1, server?.lastIndex ?? .zero
            )
        }
    }

    private func rows(at address: NodeAddress, _ deadline: NIODeadline) async throws -> [Row] {
        var servers: [ServerSummary] = []
        while true {
            guard let response = try await ask(.listServers(after: servers.last?.name), at: address, deadline) else {
                return try await clusters(at: address, deadline).map { Row(cluster: $0) }
            }
            guard case .fleet(.servers(let page)) = response else { throw response.unexpected }
            servers += page.servers
            guard page.more, !page.servers.isEmpty else { break }
        }
        return servers.map { server in
            let cluster = ClusterPage.Cluster(
                id: server.cluster, name: server.name, machine: server.machine, leader: server.leader,
                members: server.configuration.members.map(\.id), version: server.version)
            return Row(cluster: cluster, server: server)
        }
    }

    /// The clusters that have a running server on a node.
    func clusters(at address: NodeAddress, _ deadline: NIODeadline) async throws -> [ClusterPage.Cluster] {
        var clusters: [ClusterPage.Cluster] = []
        while true {
            let response = try await send(.listClusters(after: clusters.last?.name), to: address, deadline)
            guard case .clusters(let page) = response else { throw response.unexpected }
            clusters += page.clusters
            guard page.more, !page.clusters.isEmpty else { return clusters }
        }
    }
}

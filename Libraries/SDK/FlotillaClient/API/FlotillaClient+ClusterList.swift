import FlotillaWire
import NIOCore

/// Listing clusters. A list contains only what the responding nodes host at one moment, so a cluster that is missing
/// from the list may still exist.
extension FlotillaClient {
    /// Lists the clusters on all responding nodes, sorted by name.
    ///
    /// The list omits clusters whose members are all on unreachable nodes. Use `clusterList(timeout:)` to find out
    /// which nodes did not respond.
    ///
    /// - Throws: `FlotillaError` if no node responds.
    public func clusters(timeout: Duration? = nil) async throws -> [ClusterPage.Cluster] {
        try await clusterList(timeout: timeout).clusters
    }

    /// Lists the clusters on all responding nodes, sorted by name, together with the names of those nodes.
    ///
    /// - Throws: `FlotillaError` if no node responds.
    public func clustersAndSources(
        timeout: Duration? = nil
    ) async throws -> (clusters: [ClusterPage.Cluster], nodes: Set<NodeName>) {
        let list = try await clusterList(timeout: timeout)
        return (list.clusters, list.nodes)
    }

    /// The clusters of a fleet, and the nodes that did and did not respond to the listing.
    public struct ClusterList: Sendable {
        /// The clusters, sorted by name, with one element for each cluster ID.
        ///
        /// Each element comes from the cluster's leader if possible, and otherwise from the member with the latest
        /// term. The list includes clusters whose members are all stopped or in the `lost` state.
        public var clusters: [ClusterPage.Cluster]
        /// The nodes that responded.
        public var nodes: Set<NodeName>
        /// The nodes that did not respond. The list omits clusters whose members are all on these nodes.
        public var silent: [SilentNode]
        /// The members that the responding nodes host, by cluster ID.
        public var servers: [ClusterID: [ServerSummary]] = [:]

        /// The overall state of a cluster's members on the responding nodes.
        public enum Presence: String, Sendable {
            /// At least one member is running.
            case running
            /// No member is running, but at least one stopped member can be restarted.
            case stopped
            /// No member is running or stopped, but the data of a removed member remains.
            case removed
            /// All members are in the `lost` state, which means that their files are unusable.
            case lost
        }

        /// Returns a description of how many voters an under-replicated cluster has, and what the cluster is waiting
        /// for.
        ///
        /// - Returns: The leader's description, or `nil` if no leader reports a shortage of voters.
        public func shortage(of cluster: ClusterID) -> String? {
            servers[cluster]?.first { $0.state == .leading && !$0.shortage.isEmpty }?.shortage
        }

        /// Returns whether a cluster is a frozen copy of a backup, which has no voters and only answers queries.
        package func isFrozen(_ cluster: ClusterID) -> Bool {
            servers[cluster]?.contains { $0.leader == $0.id && $0.configuration.voters.isEmpty } ?? false
        }

        /// Returns the reason why the cluster's leader recently cancelled copying the cluster's data to a new member,
        /// or why no node accepts the leader's next membership change.
        package func obstacle(of cluster: ClusterID) -> String? {
            servers[cluster]?.first { $0.state == .leading && !$0.obstacle.isEmpty }?.obstacle
        }

        /// Returns the overall state of a cluster's members on the responding nodes.
        ///
        /// - Parameter cluster: The ID of a cluster in this list. The result for any other ID is `lost`.
        public func presence(of cluster: ClusterID) -> Presence {
            let states = Set(servers[cluster, default: []].map(\.state))
            if !states.isSubset(of: [.stopped, .removed, .lost]) {
                return .running
            }
            return states.contains(.stopped) ? .stopped : states.contains(.removed) ? .removed : .lost
        }
    }

    /// Lists the clusters of the whole fleet, and reports which nodes did not respond.
    ///
    /// The client asks its endpoints and every node that the endpoints know.
    ///
    /// - Throws: `FlotillaError` if no node responds.
    public func clusterList(timeout: Duration? = nil) async throws -> ClusterList {
        let deadline = deadline(timeout)
        return try await clusterList(deadline) { try await self.servers(at: $0, deadline) }
    }

    /// Like `clusterList(timeout:)`, but lists only the clusters that have the given names.
    package func clusterList(of names: Set<ClusterName>, timeout: Duration) async throws -> ClusterList {
        let deadline = deadline(timeout)
        return try await clusterList(deadline) { address in
            try await withThrowingTaskGroup { group in
                for name in names { group.addTask { try await self.inspect(name, at: address, deadline).servers } }
                return try await group.reduce(into: [ServerSummary]()) { $0 += $1 }
            }
        }
    }

    /// Returns the clusters whose member on a node has changed.
    ///
    /// - Parameter number: The `ChangeList.number` that the previous call returned.
    /// - Throws: `FlotillaError`. The code is `unsupported` if the node's release cannot list changes.
    package func changes(at address: NodeAddress, after number: UInt64, timeout: Duration) async throws -> ChangeList {
        let response = try await ask(.listChanges(after: number), at: address, deadline(timeout))
        guard case .fleet(.changes(let list)) = response else { throw response.unexpected }
        return list
    }

    /// Builds a cluster list from the members that `servers` returns for each node.
    private func clusterList(
        _ deadline: NIODeadline, servers: @escaping @Sendable (NodeAddress) async throws -> [ServerSummary]
    ) async throws -> ClusterList {
        let (connected, missing) = try await wholeFleet(deadline)
        let answers = await askEach(connected, servers)
        var list = ClusterList(
            clusters: [], nodes: Set(answers.filter { $0.silence == nil }.map(\.node.name)),
            silent: missing + answers.compactMap(\.silence))
        if list.nodes.isEmpty, let first = answers.first { _ = try first.result.get() }
        list.servers = Dictionary(grouping: answers.compactMap(\.value).joined(), by: \.cluster)
        list.clusters = list.servers.values.compactMap { $0.max { $0.rank < $1.rank } }.map { server in
            ClusterPage.Cluster(
                id: server.cluster, name: server.name, machine: server.machine, leader: server.leader,
                members: server.configuration.members.map(\.id), version: server.version)
        }.sorted { ($0.name, $0.id) < ($1.name, $1.id) }
        return list
    }

    /// Returns all members on a node.
    private func servers(at address: NodeAddress, _ deadline: NIODeadline) async throws -> [ServerSummary] {
        var servers: [ServerSummary] = []
        while true {
            let response = try await ask(.listServers(after: servers.last?.name), at: address, deadline)
            guard case .fleet(.servers(let page)) = response else { throw response.unexpected }
            servers += page.servers
            guard page.more, !page.servers.isEmpty else { return servers }
        }
    }

    /// Returns the clusters that have a running member on a node.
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

extension ServerSummary {
    /// A sort key for the members of one cluster. The view of a member with a higher key is more likely to be current.
    fileprivate var rank: (Int, Int, Term, Int, LogIndex) {
        (leader?.node == node ? 1 : 0, isAlive ? 1 : 0, term, leader == nil ? 0 : 1, lastIndex)
    }
}

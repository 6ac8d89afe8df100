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
        /// The members that the responding nodes host, by cluster ID. Nodes before release 0.3 do not report their
        /// members.
        public var servers: [ClusterID: [ServerSummary]] = [:]
        /// The clusters reported by nodes before release 0.3. Those nodes report only clusters with a running member.
        var listedByOlderNodes: Set<ClusterID> = []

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
            if listedByOlderNodes.contains(cluster) || !states.isSubset(of: [.stopped, .removed, .lost]) {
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

    /// One member's view of its cluster.
    struct Row: Sendable {
        var cluster: ClusterPage.Cluster
        /// The member that provided the row, or `nil` if the node's release is older than 0.3.
        var server: ServerSummary?

        /// Returns a sort key for the rows of one cluster. A row with a higher key is more likely to be current.
        func rank(on node: NodeName) -> (Int, Int, Term, Int, LogIndex) {
            (
                cluster.leader?.node == node ? 1 : 0, server?.isAlive ?? true ? 1 : 0, server?.term ?? .zero,
                cluster.leader == nil ? 0 : 1, server?.lastIndex ?? .zero
            )
        }
    }

    /// Returns a node's view of each of its clusters.
    ///
    /// - Parameter deadline: Evaluated once for each page.
    func rows(at address: NodeAddress, _ deadline: @autoclosure () -> NIODeadline) async throws -> [Row] {
        var servers: [ServerSummary] = []
        while true {
            guard let response = try await ask(.listServers(after: servers.last?.name), at: address, deadline()) else {
                return try await clusters(at: address, deadline()).map { Row(cluster: $0) }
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

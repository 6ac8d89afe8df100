import FlotillaMachines
import FlotillaWire
import NIOCore

extension FlotillaClient {
    /// Starts a cluster with one member on each of the given nodes, and returns once it has a leader. The client
    /// repeats the request if it fails; the cluster is still started only once.
    ///
    /// - Parameters:
    ///   - machine: the name of the state machine, as registered at the nodes.
    ///   - settings: the encoded configuration of the state machine.
    ///   - nodes: 1 to 15 nodes.
    /// - Throws: `FlotillaError`, for example `clusterExists`, `unknownMachine`, or `clusterNotFormed` if no majority
    ///   of the nodes is up: the node then deletes the members that it can reach. With `outcomeUnknown` the cluster may be
    ///   running.
    ///   `CancellationError` if the task is cancelled before a node may have started it.
    public func startCluster(
        _ name: ClusterName, machine: String, settings: ByteBuffer = ByteBuffer(), nodes: [NodeName],
        timeout: Duration? = nil
    ) async throws -> ClusterStarted {
        guard !nodes.isEmpty, nodes.count <= Limits.members else {
            throw FlotillaError(
                .invalidArgument, "\(nodes.count) members, a cluster has 1 to \(Limits.members)")
        }
        guard settings.readableBytes <= Limits.machineConfigurationBytes else {
            throw FlotillaError(
                .tooLarge,
                "the machine configuration has \(settings.readableBytes) bytes, "
                    + "the limit is \(Limits.machineConfigurationBytes)"
            )
        }
        var generator = SystemRandomNumberGenerator()
        let cluster = ClusterID.random(using: &generator)
        let request = ClientRequest.StartCluster(
            cluster: cluster, name: name, machine: machine, machineConfiguration: settings, nodes: nodes,
            timeoutMilliseconds: 0)
        var mayRun = false
        do { return try await start(request, deadline(timeout), mayRun: &mayRun) } catch {
            guard mayRun, error.saysNotDone else { throw error }
            throw FlotillaError(.outcomeUnknown, "cluster \(name) may be running or not: \(error.reasonOfEnd)")
        }
    }

    /// Asks nodes to start a cluster until one has done it.
    ///
    /// - Parameter mayRun: is set once a request may have started the cluster without an answer.
    private func start(
        _ request: ClientRequest.StartCluster, _ deadline: NIODeadline, mayRun: inout Bool
    ) async throws -> ClusterStarted {
        var request = request
        let nodes = request.nodes
        // The asked node has its own member elected, so different nodes are asked for different clusters. For the same
        // name it is the same node, since only that one knows the outcome of an earlier request.
        var turn = request.name.description.utf8.reduce(0) { ($0 &* 31 &+ Int($1)) & 0xffff }
        let members = nodes.sorted()
        while true {
            let wanted = members[turn % members.count]
            let connected = try await reachableNodes(deadline, wanting: wanted)
            // Only a node that is to have a member can start the cluster.
            let able = connected.first { $0.node.name == wanted } ?? connected.first { nodes.contains($0.node.name) }
            let address = (able ?? connected[0]).address
            turn += 1
            request.timeoutMilliseconds = deadline.millisecondsLeft
            do {
                let response = try await send(.startCluster(request), to: address, deadline)
                guard case .clusterStarted(let started) = response else { throw response.unexpected }
                return started
            } catch let error as FlotillaError {
                guard error.isWorthRetrying, deadline > .now() else { throw error.treatingTimeoutAsUnknown }
                if error.code == .outcomeUnknown {
                    // Asks the same node again, since it may be starting the cluster.
                    turn -= 1
                    mayRun = true
                }
                try await pause(before: deadline)
            }
        }
    }

    /// Starts a cluster. If its nodes already have stopped servers of it, starts these again instead.
    ///
    /// - Returns: the leader, and the members that are running. The others start the missing ones later.
    /// - Throws: as `startCluster`; also `noLeader` if the members run, but none was elected in time.
    public func startOrRestartCluster(
        _ name: ClusterName, machine: String, settings: ByteBuffer = ByteBuffer(), nodes: [NodeName],
        timeout: Duration? = nil
    ) async throws -> ClusterStarted {
        let deadline = deadline(timeout)
        let servers = nodes.map { ServerID(cluster: name, node: $0) }
        let failures = await start(servers, deadline)
        let started = servers.filter { failures[$0] == nil }
        // A node that did not answer may have a server or not.
        let hindrance = failures.values.first {
            $0.code != .unknownServer && $0.code != .unreachable && $0.code != .outcomeUnknown
        }
        guard hindrance != nil || !started.isEmpty else {
            return try await startCluster(
                name, machine: machine, settings: settings, nodes: nodes, timeout: timeLeft(until: deadline))
        }
        do {
            let located = try await cluster(name, of: Counter.self)
                .location(waiting: true, timeout: timeLeft(until: deadline))
            guard let leader = located.leader.flatMap({ located.configuration.member($0)?.id }) else {
                throw FlotillaError(.noLeader, "nobody leads \(name)")
            }
            return ClusterStarted(
                cluster: located.cluster, leader: leader, started: started,
                notStarted: servers.filter { failures[$0] != nil })
        } catch let error as FlotillaError {
            let reasons = failures.sorted { $0.key < $1.key }.map { "\($0.key): \($0.value.message)" }
            throw FlotillaError(error.code, ([error.message] + reasons).joined(separator: "; "))
        }
    }

    /// Starts stopped servers, all at the same time.
    ///
    /// - Returns: the errors of those that are not running.
    private func start(_ servers: [ServerID], _ deadline: NIODeadline) async -> [ServerID: FlotillaError] {
        await withTaskGroup(of: (ServerID, FlotillaError?).self) { group in
            for server in servers {
                group.addTask {
                    // A node that does not answer must not use up the time for the next step.
                    let patience = self.timeLeft(until: deadline) / 2
                    do { try await self.startServer(server, timeout: patience) } catch let error as FlotillaError {
                        return (server, error.code == .alreadyStarted ? nil : error)
                    } catch { return (server, FlotillaError(.outcomeUnknown, "\(error)")) }
                    return (server, nil)
                }
            }
            var failures: [ServerID: FlotillaError] = [:]
            for await (server, failure) in group { failures[server] = failure }
            return failures
        }
    }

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
        /// The clusters, in order of their names.
        public var clusters: [ClusterPage.Cluster]
        /// The nodes that have answered.
        public var nodes: Set<NodeName>
        /// The nodes that have not. Clusters whose members are all on these nodes are missing.
        public var silent: [SilentNode]
    }

    /// Lists the clusters of the whole fleet: of the endpoints, and of all nodes that these know.
    ///
    /// - Throws: `FlotillaError` if no node has answered.
    public func clusterList(timeout: Duration? = nil) async throws -> ClusterList {
        let deadline = deadline(timeout)
        let (connected, missing) = try await wholeFleet(deadline)
        // All at the same time, so a node that does not answer delays no other.
        let answers = await withTaskGroup(of: Answer.self) { group in
            for (place, node) in connected.enumerated() {
                group.addTask {
                    do {
                        let clusters = try await self.clusters(at: node.address, deadline)
                        return Answer(place: place, node: node.node.name, clusters: .success(clusters))
                    } catch { return Answer(place: place, node: node.node.name, clusters: .failure(error)) }
                }
            }
            return await group.reduce(into: []) { $0.append($1) }.sorted { $0.place < $1.place }
        }
        var found: [ClusterID: ClusterPage.Cluster] = [:]
        var nodes: Set<NodeName> = []
        var silent = missing
        for answer in answers {
            switch answer.clusters {
            case .success(let clusters):
                nodes.insert(answer.node)
                for cluster in clusters where found[cluster.id]?.leader == nil { found[cluster.id] = cluster }
            case .failure(let error):
                let reason = (error as? FlotillaError)?.message ?? "\(error)"
                silent.append(
                    SilentNode(name: answer.node, address: connected[answer.place].address, reason: reason))
            }
        }
        if nodes.isEmpty, let first = answers.first { _ = try first.clusters.get() }
        let clusters = found.values.sorted { $0.name == $1.name ? $0.id < $1.id : $0.name < $1.name }
        return ClusterList(clusters: clusters, nodes: nodes, silent: silent)
    }

    /// The answer of a node that was asked for its clusters.
    private struct Answer: Sendable {
        var place: Int
        var node: NodeName
        var clusters: Result<[ClusterPage.Cluster], any Error>
    }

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

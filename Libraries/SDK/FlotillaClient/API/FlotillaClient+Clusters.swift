import FlotillaMachines
import FlotillaWire
import NIOCore

extension FlotillaClient {
    /// Starts a cluster with one member on each of the given nodes, and waits until the cluster has a leader.
    ///
    /// The cluster is pinned to these nodes. The client retries failed requests, but the cluster is started only once.
    ///
    /// The call fails if the name is in the catalogue of cluster names or in use on any responding node. An unreachable
    /// catalogue or node does not block this check.
    ///
    /// Cancelling the task throws `CancellationError` if no node can have started the cluster yet.
    ///
    /// - Parameters:
    ///   - machine: The name under which the state machine is registered on the nodes.
    ///   - settings: The encoded configuration of the state machine.
    ///   - nodes: The names of 1 to 15 nodes.
    /// - Throws: `FlotillaError`. The codes include:
    ///   - `clusterExists` if the name is in use.
    ///   - `unknownMachine` if the state machine is not registered.
    ///   - `clusterNotFormed` if no majority of the nodes is up. The new members on reachable nodes are deleted.
    ///   - `outcomeUnknown` if the cluster may be running.
    @_documentation(visibility: internal)
    public func startCluster(
        _ name: ClusterName, machine: String, settings: ByteBuffer = ByteBuffer(), nodes: [NodeName],
        timeout: Duration? = nil
    ) async throws -> ClusterStarted {
        try await startCluster(name, machine: machine, settings: settings, on: nodes, .named, deadline(timeout))
    }

    /// Validates the arguments and starts a cluster on `nodes`.
    ///
    /// - Parameters:
    ///   - up: The nodes that are known to be up, or an empty array if unknown. One of these nodes coordinates the
    ///     start.
    ///   - cluster: The cluster ID of an interrupted start to resume, or `nil` for a new cluster.
    func startCluster(
        _ name: ClusterName, machine: String, settings: ByteBuffer, on nodes: [NodeName], up: [NodeName] = [],
        resuming cluster: ClusterID? = nil, intent: Intent? = nil, _ mode: ClientRequest.StartCluster.Mode,
        _ deadline: NIODeadline
    ) async throws -> ClusterStarted {
        guard !nodes.isEmpty, nodes.count <= Limits.members else {
            throw FlotillaError(
                .invalidArgument, "\(nodes.count) members, a cluster has 1 to \(Limits.members)")
        }
        guard settings.readableBytes <= Limits.machineConfigurationBytes else {
            throw FlotillaError(
                .tooLarge,
                """
                the state machine configuration has \(settings.readableBytes) bytes, the limit is \
                \(Limits.machineConfigurationBytes)
                """
            )
        }
        var generator = SystemRandomNumberGenerator()
        var request = ClientRequest.StartCluster(
            cluster: cluster ?? .random(using: &generator), name: name, machine: machine,
            machineConfiguration: settings,
            nodes: nodes, timeoutMilliseconds: 0)
        request.mode = mode
        request.intent = intent
        let able = nodes.filter(up.contains)
        var mayRun = false
        do { return try await start(request, by: able.isEmpty ? nodes : able, deadline, mayRun: &mayRun) } catch {
            guard mayRun, error.saysNotDone else { throw error }
            throw FlotillaError(.outcomeUnknown, "cluster \(name) may or may not be running: \(error.reasonOfEnd)")
        }
    }

    /// Asks the nodes of a new cluster in turn to coordinate the cluster's start, until one node has started the
    /// cluster.
    ///
    /// - Parameter mayRun: Set to `true` when a request got no response and may have started the cluster.
    private func start(
        _ request: ClientRequest.StartCluster, by coordinators: [NodeName], _ deadline: NIODeadline, mayRun: inout Bool
    ) async throws -> ClusterStarted {
        var request = request
        let nodes = request.nodes
        // The coordinator's member becomes the first leader, so ask the preferred leader's node first. The order
        // depends on the cluster's name, so a repeated call reaches the node that knows the outcome of the earlier
        // request.
        var turn = 0
        let members = coordinators.map { (Placement.rank(of: $0, for: request.name), $0) }.sorted(by: <).map(\.1)
        while true {
            let wanted = members[turn % members.count]
            let connected = try await reachableNodes(deadline, wanting: wanted)
            // Only a node that will host a member can start the cluster.
            let able = connected.first { $0.node.name == wanted } ?? connected.first { nodes.contains($0.node.name) }
            // If no connected node will host a member, keep waiting while such a node may just be slow to connect. Any
            // other node would reject the start request.
            if able == nil, deadline - .now() > .milliseconds(500),
                try await silentNodes().contains(where: { $0.name.map(nodes.contains) ?? true })
            {
                try await pause(before: deadline)
                continue
            }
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
                    // Retry with the same node, because that node may already be starting the cluster.
                    turn -= 1
                    mayRun = true
                }
                try await pause(before: deadline)
            }
        }
    }

    /// Restarts a cluster's stopped members on the given nodes, or starts a new cluster if the nodes host no members.
    ///
    /// - Returns: The leader and the running members. The running members start any missing members later.
    /// - Throws: The same errors as `startCluster`. The code is `noLeader` if the members are running but did not elect
    ///   a leader in time.
    @_documentation(visibility: internal)
    public func startOrRestartCluster(
        _ name: ClusterName, machine: String, settings: ByteBuffer = ByteBuffer(), nodes: [NodeName],
        timeout: Duration? = nil
    ) async throws -> ClusterStarted {
        let deadline = deadline(timeout)
        let servers = nodes.map { ServerID(cluster: name, node: $0) }
        let failures = await start(servers, deadline)
        let started = servers.filter { failures[$0] == nil }
        // Ignore nodes that did not respond, because their errors do not show that the cluster exists.
        let hindrance = failures.values.first {
            $0.code != .unknownServer && $0.code != .unreachable && $0.code != .outcomeUnknown
        }
        guard hindrance != nil || !started.isEmpty else {
            return try await startCluster(
                name, machine: machine, settings: settings, nodes: nodes, timeout: timeLeft(until: deadline))
        }
        do {
            let located = try await anyCluster(name)
                .location(waiting: true, timeout: timeLeft(until: deadline))
            guard let leader = located.leader.flatMap({ located.configuration.member($0)?.id }) else {
                throw FlotillaError(.noLeader, "\(name) has no leader")
            }
            return ClusterStarted(
                cluster: located.cluster, leader: leader, started: started,
                notStarted: servers.filter { failures[$0] != nil })
        } catch let error as FlotillaError {
            let reasons = failures.sorted { $0.key < $1.key }.map { "\($0.key): \($0.value.message)" }
            throw FlotillaError(error.code, ([error.message] + reasons).joined(separator: "; "))
        }
    }

    /// Starts stopped members concurrently.
    ///
    /// - Returns: The error for each member that could not be started.
    private func start(_ servers: [ServerID], _ deadline: NIODeadline) async -> [ServerID: FlotillaError] {
        await withTaskGroup(of: (ServerID, FlotillaError?).self) { group in
            for server in servers {
                group.addTask {
                    // Allow only half of the remaining time, so that an unresponsive node leaves time for the caller's
                    // next step.
                    let startTimeout = self.timeLeft(until: deadline) / 2
                    do { try await self.startServer(server, timeout: startTimeout) } catch let error as FlotillaError {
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
}

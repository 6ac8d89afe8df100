import FlotillaMachines
import FlotillaWire
import NIOCore

extension FlotillaClient {
    /// Starts a cluster with one member on each of the given nodes, and returns once it has a leader. The client
    /// repeats the request if it fails; the cluster is still started only once.
    ///
    /// The cluster is pinned to these nodes. The call fails if the name is in the catalogue, or on any node that answers. If the
    /// catalogue or some nodes don't answer, it goes ahead.
    ///
    /// - Parameters:
    ///   - machine: the name of the state machine, as registered at the nodes.
    ///   - settings: the encoded configuration of the state machine.
    ///   - nodes: 1 to 15 nodes.
    /// - Throws: `FlotillaError`, for example `clusterExists`, `unknownMachine`, or `clusterNotFormed` if no majority
    ///   of the nodes is up: the node then deletes the members that it can reach. With `outcomeUnknown` the cluster may be
    ///   running.
    ///   `CancellationError` if the task is cancelled before a node may have started it.
    @_documentation(visibility: internal)
    public func startCluster(
        _ name: ClusterName, machine: String, settings: ByteBuffer = ByteBuffer(), nodes: [NodeName],
        timeout: Duration? = nil
    ) async throws -> ClusterStarted {
        try await startCluster(name, machine: machine, settings: settings, on: nodes, .named, deadline(timeout))
    }

    /// - Parameters:
    ///   - up: the nodes that are known to be up, of which one is asked; empty if that is not known.
    ///   - cluster: the identity of a start that is to go on; `nil` for a new one.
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

    /// Asks some of its nodes to start a cluster until one has done it.
    ///
    /// - Parameter mayRun: is set once a request may have started the cluster without an answer.
    private func start(
        _ request: ClientRequest.StartCluster, by coordinators: [NodeName], _ deadline: NIODeadline, mayRun: inout Bool
    ) async throws -> ClusterStarted {
        var request = request
        let nodes = request.nodes
        // The asked node has its own member elected, so it is the one that should lead. For the same name it is the same node,
        // which also knows the outcome of an earlier request.
        var turn = 0
        let members = coordinators.map { (Placement.rank(of: $0, for: request.name), $0) }.sorted(by: <).map(\.1)
        while true {
            let wanted = members[turn % members.count]
            let connected = try await reachableNodes(deadline, wanting: wanted)
            // Only a node that is to have a member can start the cluster.
            let able = connected.first { $0.node.name == wanted } ?? connected.first { nodes.contains($0.node.name) }
            // Any other node can only say why it can't. That is of no use while one of the members may just be slow.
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
    @_documentation(visibility: internal)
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
}

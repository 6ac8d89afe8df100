import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Helpers that all scripted scenarios share, for starting their clusters and checking that the clusters serve
/// requests.
extension World {
    /// Runs a scripted scenario on the nodes that are up and have no corrupted disk. The scenario is skipped if there
    /// are fewer than three such nodes, or if the simulation uses custom state machines.
    ///
    /// - Returns: Whether all steps succeeded in time.
    func hold(_ scenario: Scenario) -> Bool {
        guard machines == nil else { return true }
        scenariosHeld += 1
        var random = Randomness.of("details", seed: scenario.seed)
        let nodes = random.shuffled(computers.filter { $0.serving != nil && !$0.isCorrupted }.map(\.number))
        guard nodes.count >= 3 else { return true }
        note("it is tried whether \(scenario)")
        report.count("scenario: \(scenario)")
        let scenarioClient = ScenarioClient(world: self)
        defer { scenarioClient.close() }
        introduceUsedNewcomers(among: nodes, scenarioClient)
        // Wait until all nodes are connected. A node that has not yet learnt of a replaced disk would assign a new
        // member to the old disk.
        guard reached("connect all nodes", advance(for: Self.healLimit) { self.areConnected(nodes) }) else {
            return false
        }
        rebuildCandidates(among: nodes, scenarioClient)
        finishBlockedUpgrade(at: nodes[0], scenarioClient)
        return switch scenario.kind {
        case .refusedVoter: tryRefusedVoter(nodes, scenarioClient, &random)
        case .abandonedStart: tryAbandonedStart(nodes, scenarioClient, &random)
        case .olderCode: tryOlderCode(nodes, scenarioClient, &random)
        case .lonelyRepair: tryLonelyRepair(nodes, scenarioClient, &random)
        case .oldQuestion: tryOldQuestion(nodes, scenarioClient, &random)
        case .copy: tryCopy(nodes, scenarioClient, &random)
        case .replacement: tryReplacement(nodes, scenarioClient, &random)
        case .survivor: trySurvivor(nodes, scenarioClient, &random)
        case .laggard: tryLaggard(nodes, scenarioClient, &random)
        case .corruption: tryCorruption(nodes, scenarioClient, &random)
        case .crashes: tryCrashes(nodes, scenarioClient, &random)
        case .carriedValues: tryCarriedValues(nodes, scenarioClient, &random)
        case .lateVotes: tryLateVotes(nodes, scenarioClient, &random)
        case .lateRead: tryLateRead(nodes, scenarioClient, &random)
        case .fullDisk: tryFullDisk(nodes, scenarioClient, &random)
        case .errantMachine: tryErrantMachine(nodes, scenarioClient, &random)
        case .locks: tryLocks(nodes, scenarioClient, &random)
        case .lostTransfer: tryLostTransfer(nodes, scenarioClient, &random)
        case .deletion: tryDeletion(nodes, scenarioClient, &random)
        case .outlivedEnd: tryOutlivedEnd(nodes, scenarioClient, &random)
        case .manyDeletions: tryManyDeletions(nodes, scenarioClient, &random)
        case .forgottenNode: tryForgottenNode(nodes, scenarioClient, &random)
        case .movedNodes: tryMovedNodes(nodes, scenarioClient, &random)
        case .longBookkeeping: tryLongBookkeeping(nodes, scenarioClient, &random)
        case .oldDisks: tryOldDisks(nodes, scenarioClient, &random)
        case .stalledDisk: tryStalledDisk(nodes, scenarioClient, &random)
        case .lateFlush: tryLateFlush(nodes, scenarioClient, &random)
        case .rivals: tryRivals(nodes, scenarioClient, &random)
        case .handovers: tryHandovers(nodes, scenarioClient, &random)
        case .coveredRepair: tryCoveredRepair(nodes, scenarioClient, &random)
        case .lostChange: tryLostChange(nodes, scenarioClient, &random)
        case .unreadableTail: tryUnreadableTail(nodes, scenarioClient, &random)
        case .keptData: tryKeptData(nodes, scenarioClient, &random)
        case .lostValue: tryLostValue(nodes, scenarioClient, &random)
        case .badSector: tryBadSector(nodes, scenarioClient, &random)
        case .approvals: tryApprovals(nodes, scenarioClient, &random)
        case .memberEffects: tryMemberEffects(nodes, scenarioClient, &random)
        case .lostRights: tryLostRights(nodes, scenarioClient, &random)
        case .ownReads: tryOwnReads(nodes, scenarioClient, &random)
        case .mistakes: tryMistakes(nodes, scenarioClient, &random)
        case .consumers: tryConsumers(nodes, scenarioClient, &random)
        case .backlog: tryBacklog(nodes, scenarioClient, &random)
        case .vainCommands: tryVainCommands(nodes, scenarioClient, &random)
        case .newerCode: tryNewerCode(nodes, scenarioClient, &random)
        case .administrators: tryAdministrators(nodes, scenarioClient, &random)
        case .secondMember: trySecondMember(nodes, scenarioClient, &random)
        case .lateMember: tryLateMember(nodes, scenarioClient, &random)
        case .emptyNode: tryEmptyNode(nodes, scenarioClient, &random)
        case .rivalStarts: tryRivalStarts(nodes, scenarioClient, &random)
        case .moves: tryMoves(nodes, scenarioClient, &random)
        case .decommission: tryDecommission(nodes, scenarioClient, &random)
        case .corruptedMembers: tryCorruptedMembers(nodes, scenarioClient, &random)
        case .stoppedMembers: tryStoppedMembers(nodes, scenarioClient, &random)
        case .secondFleet: trySecondFleet(nodes, scenarioClient, &random)
        case .tree: tryTree(nodes, scenarioClient, &random)
        case .fullLinks: tryFullLinks(nodes, scenarioClient, &random)
        case .longCommand: tryLongCommand(nodes, scenarioClient, &random)
        case .queryFlood: tryQueryFlood(nodes, scenarioClient, &random)
        case .fullMemory: tryFullMemory(nodes, scenarioClient, &random)
        case .diskReserve: tryDiskReserve(nodes, scenarioClient, &random)
        case .starvedMembers: tryStarvedMembers(nodes, scenarioClient, &random)
        case .healing, .fleetFaults: reached("have a world of its own", false)
        case .churn: tryChurn(nodes, scenarioClient, &random)
        }
    }

    /// Whether all of these nodes are connected with each other.
    func areConnected(_ nodes: [Int]) -> Bool {
        nodes.allSatisfy { node in
            guard let kernel = computers[node].serving?.kernel else { return false }
            return nodes.allSatisfy { $0 == node || kernel.engine.isConnected(to: computers[$0].name) }
        }
    }

    /// Returns `isReached`. If it is `false`, records `step` as the one that failed.
    func reached(_ step: String, _ isReached: Bool) -> Bool {
        if !isReached { failedStep = step }
        return isReached
    }

    /// The name of the current scenario's cluster.
    var scenarioName: ClusterName {
        // A word with a number is always a valid name.
        try! ClusterName("scenario\(scenariosHeld)")
    }

    func startRequest(
        _ random: inout Randomness, machine: String = "counter", settings: String = "", on nodes: [Int],
        timeoutMilliseconds: UInt32 = 5_000
    ) -> ClientRequest.StartCluster {
        ClientRequest.StartCluster(
            cluster: ClusterID(high: random.bits(), low: random.bits() | 1), name: scenarioName, machine: machine,
            machineConfiguration: ByteBuffer(string: settings), nodes: nodes.map { computers[$0].name },
            timeoutMilliseconds: timeoutMilliseconds)
    }

    /// Sends a request to start a cluster, retrying after transient errors, and returns whether the cluster started.
    func start(_ request: ClientRequest.StartCluster, by scenarioClient: ScenarioClient, at node: Int) -> Bool {
        let response = answer(to: .startCluster(request), of: node, by: scenarioClient)
        let isStarted = if case .clusterStarted? = response { true } else { false }
        return reached("start: \(said(response))", isStarted)
    }

    /// Repeats a request until the node's response is not a transient error. Returns `nil` if time runs out.
    func answer(to request: ClientRequest, of node: Int, by scenarioClient: ScenarioClient) -> ClientResponse? {
        var number: UInt64?
        var found: ClientResponse?
        _ = advance(for: Self.healLimit) { [self] in
            if let asked = number {
                if let response = scenarioClient.response(asked) {
                    guard case .error(let error) = response, error.isTransient else {
                        found = response
                        return true
                    }
                } else if !scenarioClient.isOver(asked) {
                    return false
                }
            }
            number = computers[node].serving == nil ? nil : scenarioClient.ask(request, of: node)
            return false
        }
        return found
    }

    /// Describes a response for a failure message.
    func said(_ response: ClientResponse?) -> String { response.map { "\($0)" } ?? "no answer" }

    /// Returns a cluster's members that are not stopped, with their host numbers, on all nodes that are serving.
    func servers(of cluster: ClusterID) -> [(host: Int, server: HostedServer)] {
        computers.flatMap { computer in
            (computer.serving?.kernel?.hostedServers ?? [])
                .filter { $0.creation.clusterID == cluster && !$0.isStopped }
                .map { (computer.number, $0) }
        }
    }

    func leader(of cluster: ClusterID) -> (host: Int, server: HostedServer)? {
        servers(of: cluster).filter { $0.server.core.role == .leader }.max {
            $0.server.core.term < $1.server.core.term
        }
    }

    /// Sends a command to a counter cluster, retrying every second, and returns whether a reply arrived within
    /// `healLimit`.
    func takesCommands(_ cluster: ClusterID, from scenarioClient: ScenarioClient) -> Bool {
        var open: UInt64?
        var sent: UInt64 = 0
        let isTaken = advance(for: Self.healLimit) { [self] in
            if let open, scenarioClient.number(open) != nil { return true }
            guard scheduler.now >= sent + 1_000_000_000, let leader = leader(of: cluster) else { return false }
            sent = scheduler.now
            open = scenarioClient.add(1, to: leader.server.uid, on: leader.host)
            return false
        }
        return reached("take a command: \(state(of: cluster))", isTaken)
    }

    /// Writes enough large commands to a cluster to fill `files` write-ahead log files.
    func fill(_ files: Int, of cluster: ClusterID, from scenarioClient: ScenarioClient) -> Bool {
        write(max(1, files * plan.options.walFileBytes / ScenarioClient.longBytes), to: cluster, from: scenarioClient)
    }

    /// Starts an additional cluster that fills the write-ahead logs of these hosts, which makes their other members
    /// flush their entries to segments.
    ///
    /// - Returns: The ID of the additional cluster, or `nil` if a step failed.
    func fillLogs(of hosts: [Int], _ scenarioClient: ScenarioClient) -> ClusterID? {
        var random = Randomness.of("neighbour", scenariosHeld, seed: plan.seed)
        var request = startRequest(&random, on: hosts)
        // A valid name stays valid when a word is appended.
        request.name = try! ClusterName("\(request.name)-neighbour")
        guard start(request, by: scenarioClient, at: hosts[0]),
            fill(plan.options.logFilesBehind + 2, of: request.cluster, from: scenarioClient)
        else { return nil }
        return request.cluster
    }

    /// Writes `count` large commands to a cluster, and returns whether all of them succeeded in time.
    func write(_ count: Int, to cluster: ClusterID, from scenarioClient: ScenarioClient) -> Bool {
        submit(count, to: cluster, from: scenarioClient) { _, server, host in scenarioClient.write(to: server, on: host)
        }
    }

    /// Sends `count` commands to a cluster's leader, and retries until each has succeeded at least once.
    ///
    /// - Parameter send: Sends the command with the given number to the given member and host.
    func submit(
        _ count: Int, to cluster: ClusterID, from scenarioClient: ScenarioClient,
        _ send: (Int, HostedServer, Int) -> UInt64
    ) -> Bool {
        var missing = Array(0..<count)
        var open: [(command: Int, ticket: UInt64)] = []
        var asked: Int?
        func isFinished() -> Bool {
            // Stop waiting for replies if the leader has changed. A former leader that stepped down because it cannot
            // apply its commands replies only after it has recovered.
            guard
                open.allSatisfy({ scenarioClient.isOver($0.ticket) })
                    || leader(of: cluster).map({ $0.host != asked }) ?? false
            else {
                return false
            }
            // Resend the commands that got no result, because a busy node rejects some commands.
            missing.replaceSubrange(
                ..<open.count, with: open.filter { scenarioClient.answer($0.ticket) == nil }.map(\.command))
            open = []
            guard !missing.isEmpty, let leader = leader(of: cluster) else { return missing.isEmpty }
            asked = leader.host
            open = missing.prefix(Self.burst).map { ($0, send($0, leader.server, leader.host)) }
            return false
        }
        // Each step has its own time limit, so that a slow cluster passes as long as it makes progress.
        while !missing.isEmpty {
            let count = missing.count
            guard advance(for: 2 * Self.healLimit, until: { isFinished() || missing.count < count }) else { break }
        }
        return reached("take commands, \(missing.count) left: \(state(of: cluster))", missing.isEmpty)
    }

    private static var burst: Int { 20 }

    /// Describes the members of a scenario's cluster for a failure message.
    func state(of cluster: ClusterID) -> String {
        servers(of: cluster).map { "n\($0.host + 1) \(summary(of: $0.server))" }.joined(separator: "; ")
    }

    /// Runs the simulation for the given virtual time, or until a violation occurs.
    func wait(_ nanoseconds: UInt64) { _ = advance(for: nanoseconds) { false } }
}

extension FlotillaError {
    /// Whether the same request may succeed a moment later.
    var isTransient: Bool {
        switch code {
        case .busy, .timeout, .unreachable, .noLeader, .notLeader, .transferring, .shuttingDown,
            .clusterChangeNotPermitted:
            true
        default: false
        }
    }
}

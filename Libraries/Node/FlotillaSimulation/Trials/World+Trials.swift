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
    func hold(_ trial: Trial) -> Bool {
        guard machines == nil else { return true }
        trialsHeld += 1
        var random = Randomness.of("details", seed: trial.seed)
        let nodes = random.shuffled(computers.filter { $0.serving != nil && !$0.isDamaged }.map(\.number))
        guard nodes.count >= 3 else { return true }
        note("it is tried whether \(trial)")
        report.count("trial: \(trial)")
        let trialClient = TrialClient(world: self)
        defer { trialClient.close() }
        introduceUsedNewcomers(among: nodes, trialClient)
        // Wait until all nodes are connected. A node that has not yet learnt of a replaced disk would assign a new
        // member to the old disk.
        guard reached("connect all nodes", advance(for: Self.healLimit) { self.areConnected(nodes) }) else {
            return false
        }
        rebuildCandidates(among: nodes, trialClient)
        finishBlockedUpgrade(at: nodes[0], trialClient)
        return switch trial.kind {
        case .refusedVoter: tryRefusedVoter(nodes, trialClient, &random)
        case .abandonedStart: tryAbandonedStart(nodes, trialClient, &random)
        case .olderCode: tryOlderCode(nodes, trialClient, &random)
        case .lonelyRepair: tryLonelyRepair(nodes, trialClient, &random)
        case .oldQuestion: tryOldQuestion(nodes, trialClient, &random)
        case .copy: tryCopy(nodes, trialClient, &random)
        case .replacement: tryReplacement(nodes, trialClient, &random)
        case .survivor: trySurvivor(nodes, trialClient, &random)
        case .laggard: tryLaggard(nodes, trialClient, &random)
        case .damage: tryDamage(nodes, trialClient, &random)
        case .crashes: tryCrashes(nodes, trialClient, &random)
        case .carriedValues: tryCarriedValues(nodes, trialClient, &random)
        case .lateVotes: tryLateVotes(nodes, trialClient, &random)
        case .lateRead: tryLateRead(nodes, trialClient, &random)
        case .fullDisk: tryFullDisk(nodes, trialClient, &random)
        case .errantMachine: tryErrantMachine(nodes, trialClient, &random)
        case .locks: tryLocks(nodes, trialClient, &random)
        case .lostTransfer: tryLostTransfer(nodes, trialClient, &random)
        case .deletion: tryDeletion(nodes, trialClient, &random)
        case .outlivedEnd: tryOutlivedEnd(nodes, trialClient, &random)
        case .manyDeletions: tryManyDeletions(nodes, trialClient, &random)
        case .forgottenNode: tryForgottenNode(nodes, trialClient, &random)
        case .movedNodes: tryMovedNodes(nodes, trialClient, &random)
        case .longBookkeeping: tryLongBookkeeping(nodes, trialClient, &random)
        case .oldDisks: tryOldDisks(nodes, trialClient, &random)
        case .stalledDisk: tryStalledDisk(nodes, trialClient, &random)
        case .lateFlush: tryLateFlush(nodes, trialClient, &random)
        case .rivals: tryRivals(nodes, trialClient, &random)
        case .handovers: tryHandovers(nodes, trialClient, &random)
        case .coveredRepair: tryCoveredRepair(nodes, trialClient, &random)
        case .keptData: tryKeptData(nodes, trialClient, &random)
        case .lostValue: tryLostValue(nodes, trialClient, &random)
        case .badSector: tryBadSector(nodes, trialClient, &random)
        case .approvals: tryApprovals(nodes, trialClient, &random)
        case .memberEffects: tryMemberEffects(nodes, trialClient, &random)
        case .lostRights: tryLostRights(nodes, trialClient, &random)
        case .ownReads: tryOwnReads(nodes, trialClient, &random)
        case .mistakes: tryMistakes(nodes, trialClient, &random)
        case .consumers: tryConsumers(nodes, trialClient, &random)
        case .backlog: tryBacklog(nodes, trialClient, &random)
        case .vainCommands: tryVainCommands(nodes, trialClient, &random)
        case .newerCode: tryNewerCode(nodes, trialClient, &random)
        case .administrators: tryAdministrators(nodes, trialClient, &random)
        case .secondMember: trySecondMember(nodes, trialClient, &random)
        case .lateMember: tryLateMember(nodes, trialClient, &random)
        case .emptyNode: tryEmptyNode(nodes, trialClient, &random)
        case .rivalStarts: tryRivalStarts(nodes, trialClient, &random)
        case .moves: tryMoves(nodes, trialClient, &random)
        case .decommission: tryDecommission(nodes, trialClient, &random)
        case .damagedMembers: tryDamagedMembers(nodes, trialClient, &random)
        case .stoppedMembers: tryStoppedMembers(nodes, trialClient, &random)
        case .secondFleet: trySecondFleet(nodes, trialClient, &random)
        case .tree: tryTree(nodes, trialClient, &random)
        case .fullLinks: tryFullLinks(nodes, trialClient, &random)
        case .longCommand: tryLongCommand(nodes, trialClient, &random)
        case .queryFlood: tryQueryFlood(nodes, trialClient, &random)
        case .fullMemory: tryFullMemory(nodes, trialClient, &random)
        case .diskReserve: tryDiskReserve(nodes, trialClient, &random)
        case .starvedMembers: tryStarvedMembers(nodes, trialClient, &random)
        case .healing, .fleetFaults: reached("have a world of its own", false)
        case .churn: tryChurn(nodes, trialClient, &random)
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
    var trialName: ClusterName {
        // A word with a number is always a valid name.
        try! ClusterName("trial\(trialsHeld)")
    }

    func startRequest(
        _ random: inout Randomness, machine: String = "counter", settings: String = "", on nodes: [Int],
        timeoutMilliseconds: UInt32 = 5_000
    ) -> ClientRequest.StartCluster {
        ClientRequest.StartCluster(
            cluster: ClusterID(high: random.bits(), low: random.bits() | 1), name: trialName, machine: machine,
            machineConfiguration: ByteBuffer(string: settings), nodes: nodes.map { computers[$0].name },
            timeoutMilliseconds: timeoutMilliseconds)
    }

    /// Sends a request to start a cluster, retrying after transient errors, and returns whether the cluster started.
    func start(_ request: ClientRequest.StartCluster, by trialClient: TrialClient, at node: Int) -> Bool {
        let response = answer(to: .startCluster(request), of: node, by: trialClient)
        let isStarted = if case .clusterStarted? = response { true } else { false }
        return reached("start: \(said(response))", isStarted)
    }

    /// Repeats a request until the node's response is not a transient error. Returns `nil` if time runs out.
    func answer(to request: ClientRequest, of node: Int, by trialClient: TrialClient) -> ClientResponse? {
        var number: UInt64?
        var found: ClientResponse?
        _ = advance(for: Self.healLimit) { [self] in
            if let asked = number {
                if let response = trialClient.response(asked) {
                    guard case .error(let error) = response, error.isTransient else {
                        found = response
                        return true
                    }
                } else if !trialClient.isOver(asked) {
                    return false
                }
            }
            number = computers[node].serving == nil ? nil : trialClient.ask(request, of: node)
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
    func takesCommands(_ cluster: ClusterID, from trialClient: TrialClient) -> Bool {
        var open: UInt64?
        var sent: UInt64 = 0
        let isTaken = advance(for: Self.healLimit) { [self] in
            if let open, trialClient.number(open) != nil { return true }
            guard scheduler.now >= sent + 1_000_000_000, let leader = leader(of: cluster) else { return false }
            sent = scheduler.now
            open = trialClient.add(1, to: leader.server.uid, on: leader.host)
            return false
        }
        return reached("take a command: \(state(of: cluster))", isTaken)
    }

    /// Writes enough large commands to a cluster to fill `files` write-ahead log files.
    func fill(_ files: Int, of cluster: ClusterID, from trialClient: TrialClient) -> Bool {
        write(max(1, files * plan.options.walFileBytes / TrialClient.longBytes), to: cluster, from: trialClient)
    }

    /// Starts an additional cluster that fills the write-ahead logs of these hosts, which makes their other members
    /// flush their entries to segments.
    ///
    /// - Returns: The ID of the additional cluster, or `nil` if a step failed.
    func fillLogs(of hosts: [Int], _ trialClient: TrialClient) -> ClusterID? {
        var random = Randomness.of("neighbour", trialsHeld, seed: plan.seed)
        var request = startRequest(&random, on: hosts)
        // A valid name stays valid when a word is appended.
        request.name = try! ClusterName("\(request.name)-neighbour")
        guard start(request, by: trialClient, at: hosts[0]),
            fill(plan.options.logFilesBehind + 2, of: request.cluster, from: trialClient)
        else { return nil }
        return request.cluster
    }

    /// Writes `count` large commands to a cluster, and returns whether all of them succeeded in time.
    func write(_ count: Int, to cluster: ClusterID, from trialClient: TrialClient) -> Bool {
        submit(count, to: cluster, from: trialClient) { _, server, host in trialClient.write(to: server, on: host) }
    }

    /// Sends `count` commands to a cluster's leader, and retries until each has succeeded at least once.
    ///
    /// - Parameter send: Sends the command with the given number to the given member and host.
    func submit(
        _ count: Int, to cluster: ClusterID, from trialClient: TrialClient, _ send: (Int, HostedServer, Int) -> UInt64
    ) -> Bool {
        var missing = Array(0..<count)
        var open: [(command: Int, ticket: UInt64)] = []
        var asked: Int?
        func isFinished() -> Bool {
            // Stop waiting for replies if the leader has changed. A former leader that stepped down because it cannot
            // apply its commands replies only after it has recovered.
            guard
                open.allSatisfy({ trialClient.isOver($0.ticket) })
                    || leader(of: cluster).map({ $0.host != asked }) ?? false
            else {
                return false
            }
            // Resend the commands that got no result, because a busy node rejects some commands.
            missing.replaceSubrange(
                ..<open.count, with: open.filter { trialClient.answer($0.ticket) == nil }.map(\.command))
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

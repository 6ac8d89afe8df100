import FlotillaWire

/// Finds the problems of one cluster: at most one failure, and any number of warnings.
struct ClusterHealth {
    /// The time after which a command that still waits for its result counts as failed. It is twice the default timeout
    /// of clients.
    private static let longestWaitSeconds: UInt64 = 10
    /// The number of committed entries that a member may lack without a warning.
    private static let toleratedLag: UInt64 = 8_192
    /// The built-in state machines that have commands that add data.
    private static let growingMachines: Set<String> = ["kv", "tree", "queue", "locks"]

    private(set) var problems: [HealthProblem] = []
    private let cluster: ObservedCluster
    private let fleet: ObservedFleet

    init(_ cluster: ObservedCluster, in fleet: ObservedFleet) {
        (self.cluster, self.fleet) = (cluster, fleet)
        if let (code, text) = failure { add(code, text) }
        if cluster.lives { addWarnings() }
    }

    private var failure: (HealthProblem.Code, String)? {
        guard let leader = cluster.leader, let voters = fleet.fitness(of: cluster) else {
            return (.noLeader, "has no leader: \(stateWithoutLeader)")
        }
        guard voters.can(.vote) else {
            return (.noLeader, "has no leader: no majority of the voters confirms \(leader.id)")
        }
        let unable = voters.nodes { $0.isReached && !$0.storesEntries }
        // A full leader rejects commands until it has transferred its leadership.
        if !voters.can(.store) || fleet[leader.id.node]?[.outOfRoom] == 1 {
            let isStalled = unable.contains { fleet[$0]?[.outOfRoom] != 1 }
            let cause = isStalled ? "the disk is stalled or full" : "memory or write-ahead log space is used up"
            return (.noWriteQuorum, "rejects writes: \(cause) on \(unable.listed)")
        }
        if let cause = obstacleToGrowth(under: leader, voters) {
            return (.noRoom, "rejects commands that add data: \(cause)")
        }
        let seconds = (leader[.oldestCommandNanoseconds] ?? 0) / 1_000_000_000
        guard seconds >= Self.longestWaitSeconds else { return nil }
        return (.noWriteQuorum, "does not complete writes: a command has waited \(seconds) seconds on \(leader.id)")
    }

    private func obstacleToGrowth(under leader: NodeOverview.Server, _ voters: ClusterFitness) -> String? {
        // A full node rejects only the commands that a state machine declares as growing. Whether an application's
        // state machine declares any is known only from a rejection.
        guard Self.growingMachines.contains(leader.machine) || leader[.refusedGrowthBytes] != nil else { return nil }
        let withoutMemory = voters.nodesWithoutMemory
        guard withoutMemory.isEmpty else { return "memory-max-bytes is reached on \(withoutMemory.listed)" }
        guard !voters.can(.grow) else { return nil }
        return "the data disk is nearly full on \(voters.nodes { $0.isNodeReached && $0.disk == .exhausted }.listed)"
    }

    private var stateWithoutLeader: String {
        let running = cluster.servers.filter(\.isRunning)
        guard !running.isEmpty else { return cluster.lives ? "its members are stopped" : "its members are lost" }
        let halted = running.count { !$0.appliesEntries }
        return "\(running.count) running member\(running.count == 1 ? "" : "s") responded"
            + (halted > 0 ? " (\(halted) halted)" : "")
    }

    private mutating func addWarnings() {
        if cluster.needsID { add(.duplicateName, "shares its name with another cluster, so new clients can't open it") }
        if let server = cluster.servers.first(where: { $0[.membersDiffer] == 1 }) {
            add(.membersDiffer, "has members whose states differ" + server.explanation)
        } else if cluster.servers.contains(where: { $0[.differencesTotal] ?? 0 > 0 }) {
            add(.membersDiffered, "had members whose states differed, so its state machine may not be deterministic")
        }
        if let leader = cluster.leader, leader[.short] == 1 || leader.isHealingBlocked {
            add(.underReplicated, "is not healed" + leader.explanation)
        }
        if cluster.servers.contains(where: \.isAtLimit) { add(.clusterFull, "has reached its own size limit") }
        for seat in cluster.seats { addWarning(about: seat) }
        for server in cluster.servers where server[.snapshotFailing] == 1 {
            add(.snapshotFailing, on: server.id.node, "can't write a snapshot" + server.explanation)
        }
        for server in cluster.servers {
            guard let nanoseconds = server[.slowCallNanoseconds] else { continue }
            let text = "has spent \(nanoseconds / 1_000_000_000) s in one call of its state machine"
            add(.slowCall, on: server.id.node, text + server.explanation)
        }
    }

    private mutating func addWarning(about seat: ReportedMembership.Seat) {
        guard let server = cluster.server(on: seat.node), server.status != .removed else {
            let state = fleet[seat.node] == nil ? "is on a node that does not respond" : "is missing"
            return add(.memberMissing, on: seat.node, state)
        }
        let lag = cluster.commitIndex - min(cluster.commitIndex, server.soundIndex)
        switch server.status {
        case .halted: add(.memberHalted, on: seat.node, "is halted" + server.explanation)
        case .lost: add(.memberLost, on: seat.node, "is lost" + server.explanation)
        case .stopped: add(.memberMissing, on: seat.node, "is stopped")
        case _ where lag > Self.toleratedLag: add(.memberLagging, on: seat.node, "is \(lag) entries behind")
        default: break
        }
    }

    private mutating func add(_ code: HealthProblem.Code, _ text: String) {
        problems.append(HealthProblem(code, of: cluster, "cluster \(cluster.name) \(text)"))
    }

    private mutating func add(_ code: HealthProblem.Code, on node: NodeName, _ text: String) {
        problems.append(HealthProblem(code, of: cluster, on: node, "member \(cluster.member(on: node)) \(text)"))
    }
}

extension NodeOverview.Server {
    /// The member's note, as the end of a message.
    fileprivate var explanation: String { note.isEmpty ? "" : " (\(note))" }
}

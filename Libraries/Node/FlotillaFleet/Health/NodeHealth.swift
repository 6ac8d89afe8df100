import FlotillaWire

/// Finds the problems of a node that has responded.
struct NodeHealth {
    /// The number of recent restarts that make a crash loop. A rolling restart and its rollback cause two.
    private static let loopingRestarts: UInt64 = 3

    /// The metrics that say that a node is short of a resource, each with the words that follow the node's name.
    private static let shortages: [(HealthMetric, String)] = [
        (.walDiskFull, "has no disk space for its write-ahead log"),
        (.dataDiskFull, "has no disk space for segments and snapshots"),
        (.outOfRoom, "has no memory or write-ahead log space for more log entries"),
    ]

    private(set) var problems: [HealthProblem] = []
    private let name: NodeName

    init(_ node: NodeOverview, in fleet: ObservedFleet) {
        name = node.node.name
        if let most = node[.maxConnections], node.countedConnections ?? 0 >= most {
            add(.refusesClients, "refuses new clients: it has reached its limit of \(most) connections")
        }
        let apart = fleet.nodes.map(\.node.name).filter { other in
            !node.reaches(other) && node.peers.contains { $0.name == other }
        }
        if !apart.isEmpty { add(node.isIsolated ? .isolated : .disconnected, "is not connected to \(apart.listed)") }
        if let (_, text) = Self.shortages.first(where: { node[$0.0] == 1 }) {
            add(.nodeFull, text)
        } else if node[.growthRefused] == 1 {
            let hasMemory = MemberFitness.Capacity(node.freeCapacity.memory, size: .max) == .ample
            add(.nodeFull, "has too little \(hasMemory ? "disk space" : "memory") for large clusters to grow")
        }
        if node[.diskStalled] == 1 { add(.diskStalled, "can't store log entries, because its disk is stalled") }
        // Only other nodes count a node's restarts, because a crash loses the count.
        let restarts = fleet.nodes.flatMap(\.peers).filter { $0.name == name }.compactMap { $0[.recentRestarts] }
            .max()
        if let restarts, restarts >= Self.loopingRestarts {
            add(.restartLoop, "has restarted at least \(restarts) times in ten minutes")
        }
        if node[.catalogueUnreachable] == 1 {
            add(.catalogueUnreachable, "can't create clusters, because it reaches no leader of the catalogue of names")
        }
        let unnamed = Int(clamping: node[.lostServers] ?? 0) - node.servers.count { $0.status == .lost }
        if unnamed > 0 { add(.memberLost, "has corrupted members whose clusters are unknown: \(unnamed)") }
        for member in node.restores {
            let code: HealthProblem.Code = member.status == .frozen ? .frozenCopy : .restorePending
            problems.append(
                HealthProblem(code, node: "\(name)", cluster: member.cluster, "\(member.id) \(member.note)"))
        }
    }

    private mutating func add(_ code: HealthProblem.Code, _ text: String) {
        problems.append(HealthProblem(code, node: "\(name)", "node \(name) \(text)"))
    }
}

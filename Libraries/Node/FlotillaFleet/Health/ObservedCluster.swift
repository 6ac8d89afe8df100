import FlotillaWire

/// A cluster, assembled from the overviews of the nodes that have responded.
package struct ObservedCluster: Sendable {
    package let name: ClusterName
    /// The cluster's ID, or `nil` if no node has reported the ID.
    package let id: ClusterID?
    /// The reported members, in the order of their nodes' names. Never empty. A node reports two members while it still
    /// has the files of a `lost` member.
    package let servers: [NodeOverview.Server]
    /// The member with the latest term that considers itself the leader and applies entries.
    package let leader: NodeOverview.Server?
    /// The configured members according to the leader, or else according to the living member with the latest term.
    package let seats: [ReportedMembership.Seat]
    /// Whether only `lost` or removed members remain, and a living cluster now has the same name.
    package internal(set) var isReplaced = false
    /// Whether the ID is needed to tell the cluster from another cluster with the same name. The only living cluster of
    /// a name does not need its ID.
    package internal(set) var needsID = false

    init(name: ClusterName, id: ClusterID?, servers: [NodeOverview.Server]) {
        (self.name, self.id, self.servers) = (name, id, servers)
        leader = servers.filter { $0.status == .leader && $0.appliesEntries }.max { $0.term < $1.term }
        let latest = servers.filter { $0.membership != nil }.max {
            ($0.isLiving ? 1 : 0, $0.term) < ($1.isLiving ? 1 : 0, $1.term)
        }
        seats = (leader?.membership ?? latest?.membership)?.seats ?? []
    }

    /// Returns the member on a node, and prefers a member that is not `lost`.
    package func server(on node: NodeName) -> NodeOverview.Server? {
        let there = servers.filter { $0.id.node == node }
        return there.first { $0.status != .lost } ?? there.first
    }

    /// Whether the cluster has a member that is running or can be restarted.
    package var lives: Bool { servers.contains(where: \.isLiving) }

    /// The nodes of the configured members that no node has reported.
    package var missingNodes: [NodeName] { seats.map(\.node).filter { server(on: $0) == nil } }

    /// The highest commit index that any member reports.
    var commitIndex: UInt64 { servers.compactMap { $0[.commitIndex] }.max() ?? 0 }

    func member(on node: NodeName) -> ServerID { ServerID(cluster: name, node: node) }
}

extension NodeOverview.Server {
    /// The metrics of a member that the rules in this folder read, apart from the metrics behind `usedRatio`.
    private static let healthMetrics: Set<HealthMetric> = [
        .term, .durableIndex, .commitIndex, .appliedIndex, .intendedVoters, .liveBytes, .stateBytes, .short,
        .membersDiffer, .differencesTotal, .snapshotFailing, .refusedGrowthBytes, .oldestCommandNanoseconds,
        .slowCallNanoseconds,
    ]

    /// Removes the metrics that do not affect the health of the fleet, and adds the state machine's metrics only if the
    /// state machine has reached its limit.
    package mutating func reduceToHealth(adding machineValues: [NamedValue]) {
        let kept = values.filter {
            $0.value > 0 && HealthMetric(rawValue: $0.name).map(Self.healthMetrics.contains) == true
        }
        values = machineValues
        values = isAtLimit ? kept + machineValues : kept
    }

    var term: UInt64 { self[.term] ?? 0 }

    /// Whether the member is running or can be restarted.
    var isLiving: Bool { status != .lost && status != .removed }

    /// Whether the member takes part in replication.
    package var isRunning: Bool { isLiving && status != .stopped }

    var appliesEntries: Bool { isRunning && status != .halted && membership?.appliesEntries != false }

    /// The last index that the member has made durable and, unless the member is halted, has applied.
    var soundIndex: UInt64 {
        let durable = self[.durableIndex] ?? 0
        return status == .halted ? durable : min(durable, self[.appliedIndex] ?? 0)
    }

    /// The size in bytes that counts towards the state machine's limit. For state machines other than queues and trees,
    /// the size of the state on disk.
    package var size: UInt64 { self[.queueBytes] ?? self[.treeUsedBytes] ?? self[.liveBytes] ?? 0 }
    package var limit: UInt64? { self[.treeMaxBytes] ?? self[.queueBytesMax] }

    /// The number of a queue's messages that are ready, held by consumers or delayed. `nil` for other state machines.
    package var queueDepth: UInt64? {
        self[.queueMessagesReady].map {
            $0 &+ (self[.queueMessagesHeld] ?? 0) &+ (self[.queueMessagesDelayed] ?? 0)
        }
    }

    /// The used fraction of the state machine's byte limit or message limit, whichever is higher; `nil` if there is no
    /// limit.
    package var usedRatio: Double? {
        guard let limit else { return nil }
        let bytes = Double(size) / Double(max(1, limit))
        guard let most = self[.queueMessagesMax] else { return bytes }
        return max(bytes, (Double(queueDepth ?? 0) + Double(self[.queueDeadLetters] ?? 0)) / Double(max(1, most)))
    }

    /// Whether the state machine has reached its own size limit. A byte limit is rarely reached exactly.
    var isAtLimit: Bool { usedRatio ?? 0 >= 0.99 }
}

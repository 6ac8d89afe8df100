import FlotillaClient
import FlotillaWire
import Logging

/// Keeps the archive of one cluster up to date.
struct ClusterFollower: Sendable {
    /// The initial delay before a failed operation is retried. The delay doubles up to `pauseMax`.
    static let pause = Duration.seconds(1)
    static let pauseMax = Duration.seconds(60)

    let cluster: FollowedCluster
    let client: FlotillaClient
    let database: ArchiveDatabase
    let configuration: ArchiverConfiguration
    let counters: ArchiverCounters
    /// Limits on concurrent reads per node: `limiters` for snapshots, and `logLimiters` for log backlogs.
    let limiters: KeyedSemaphores<NodeName>
    let logLimiters: KeyedSemaphores<NodeName>
    /// Signalled for each new snapshot in the archive.
    let newSnapshots: Signal
    let logger: Logger
    var stateSizes = StateSizes()
    var changes = FleetChanges()

    /// Archives the cluster's snapshots and log until the task is cancelled or the cluster no longer exists.
    func run() async throws {
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { try await keepSnapshots() }
            if configuration.archivesLogs {
                group.addTask { try await keepLog() }
                group.addTask { try await holdLogs() }
            }
            try await group.next()
            group.cancelAll()
        }
    }
}

import FlotillaClient
import FlotillaWire
import Logging

/// Keeps the archive of one cluster up to date.
struct ClusterFollower: Sendable {
    /// How long to wait before something that has failed is tried again. It doubles up to `pauseMax`.
    static let pause = Duration.seconds(1)
    static let pauseMax = Duration.seconds(60)

    let cluster: FollowedCluster
    let client: FlotillaClient
    let database: ArchiveDatabase
    let configuration: ArchiverConfiguration
    let counters: ArchiverCounters
    /// For reading snapshots, and for reading logs that are behind.
    let limiters: KeyedSemaphores<NodeName>
    let logLimiters: KeyedSemaphores<NodeName>
    /// Signalled for each new snapshot in the archive.
    let newSnapshots: Signal
    let logger: Logger
    var stateSizes = StateSizes()

    /// Archives until it is cancelled, or the cluster is gone.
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

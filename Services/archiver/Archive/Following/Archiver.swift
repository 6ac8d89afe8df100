import FlotillaClient
import FlotillaWire
import Foundation
import Logging
import ServiceLifecycle

/// The settings of an archiver.
package struct ArchiverConfiguration: Sendable {
    /// The nodes to contact first. The archiver discovers the other nodes through them.
    package var endpoints: [NodeAddress]
    /// The directory with the archiver's certificate; `nil` for plain connections.
    package var certsDirectory: String?
    /// The path of the archive file.
    package var database: String
    /// The clusters to archive; `nil` for all.
    package var clusters: Set<ClusterName>?
    /// How often the archiver checks whether a cluster that has changed needs a new snapshot. Without
    /// `defersSnapshots`, every such check takes a snapshot.
    package var interval = Duration.seconds(300)
    /// Whether the next snapshot of a large cluster is postponed until its log has grown enough. Until then, off-site
    /// copies contain only the new log entries.
    package var defersSnapshots = true
    /// How many snapshots of each cluster to keep, about one `interval` apart; `nil` for the default restore window of
    /// 24 hours.
    package var keep: Int?
    /// How many days back a restore can go at most; `nil` for no limit.
    package var keepDays: Double?
    /// The zlib compression level, from 1 to 9.
    package var level = 3
    /// Whether the Raft log between snapshots is archived too.
    package var archivesLogs = true
    /// The shell command that uploads new backups to off-site storage; `nil` for no off-site copies.
    package var copyCommand: String?
    /// The retention policy that results from these settings at the current time.
    var retention: Retention { Retention(count: keep, interval: interval, days: keepDays) }
    /// The policy for postponing snapshots while the archived log is sufficient; `nil` if snapshots are never
    /// postponed.
    var deferral: SnapshotDeferral? { defersSnapshots && archivesLogs ? SnapshotDeferral(keepDays: keepDays) : nil }

    /// Creates a configuration from the required settings. All other settings get their defaults.
    package init(endpoints: [NodeAddress], database: String) {
        self.endpoints = endpoints
        self.database = database
    }
}

/// The service that continuously backs up clusters: it archives snapshots of each cluster, and the committed log
/// entries between the snapshots.
struct Archiver: Service {
    /// How often the retention policy is applied to all clusters.
    private static let sweepInterval = Duration.seconds(3_600)
    /// The maximum time between checks of the archive's size limit.
    private static let sizeCheckInterval = Duration.seconds(30)
    /// The maximum number of snapshots that are read concurrently from one node. Compressing each snapshot occupies a
    /// CPU core.
    private static let pullsAtOnce = 2
    /// The maximum number of clusters whose log backlog is read concurrently from one node. Each read holds a few MiB
    /// of memory.
    private static let logReadsAtOnce = 8

    let configuration: ArchiverConfiguration
    let database: ArchiveDatabase
    let counters: ArchiverCounters
    /// Signalled for each new snapshot in the archive.
    let newSnapshots: Signal
    let logger: Logger
    private let stateSizes = StateSizes()

    /// Archives the clusters until graceful shutdown or cancellation. Keeps retrying while nodes are unreachable.
    func run() async throws {
        try await cancelWhenGracefulShutdown {
            do { try await work() } catch is CancellationError {}
        }
    }

    private func work() async throws {
        var fleet = FollowedFleet(
            wanted: configuration.clusters, database: database, counters: counters, logger: logger)
        do { try await fleet.expectArchived() } catch {
            counters.noteFailure(error)
            logger.warning("the clusters in the archive can't be listed: \(error)")
        }
        let client = try await connect()
        client.waitBehindLongAnswers()
        do {
            // Requests that wait for a node's answer ignore cancellation, so shut the client down.
            try await withTaskCancellationHandler {
                try await followClusters(of: &fleet, client)
            } onCancel: {
                Task { await client.shutdown() }
            }
        } catch {
            await client.shutdown()
            throw error
        }
    }

    private func connect() async throws -> FlotillaClient {
        var settings = ClientConfiguration()
        settings.certsDirectory = configuration.certsDirectory
        // Pass the logger to the client, which logs a warning if one node rejects the connection while other nodes
        // accept it.
        settings.logger = logger
        settings.logger.logLevel = max(logger.logLevel, .warning)
        var pause = Duration.seconds(1)
        while true {
            do { return try await FlotillaClient.connect(to: configuration.endpoints, configuration: settings) } catch {
                // Also retry after a `forbidden` error, because the nodes' access files may be about to be updated.
                guard error.isOutage || error.code == .forbidden else { throw error }
                counters.noteFailure(error)
                logger.warning("no node can be reached: \(error)")
            }
            try await Task.sleep(for: pause)
            pause = min(pause * 2, .seconds(10))
        }
    }

    /// Periodically asks all nodes which clusters they host, and starts an archiving task for each new cluster. Also
    /// runs the tasks that prune the archive.
    private func followClusters(of fleet: inout FollowedFleet, _ client: FlotillaClient) async throws {
        let limiters = (
            snapshots: KeyedSemaphores<NodeName>(Self.pullsAtOnce), logs: KeyedSemaphores<NodeName>(Self.logReadsAtOnce)
        )
        let changes = FleetChanges(wanted: configuration.clusters)
        try await withThrowingDiscardingTaskGroup { group in
            group.addTask { try await sweep() }
            group.addTask { try await limitSize() }
            while true {
                do {
                    let survey = try await FleetSurvey.conduct(
                        with: client, of: configuration.clusters, known: fleet.undeleted, changes: changes,
                        previous: fleet.mark)
                    let new = try await fleet.update(with: survey)
                    for node in changes.finish(survey, of: fleet.clusters) {
                        group.addTask { try await changes.poll(node, with: client) }
                    }
                    for cluster in new {
                        let follower = follower(of: cluster, client, changes, limiters)
                        group.addTask { try await follower.run() }
                    }
                } catch {
                    try Task.checkCancellation()
                    counters.noteFailure(error)
                    logger.warning("the archive can't be compared with the clusters: \(error)")
                }
                try await Task.sleep(for: pause(betweenSurveysOf: fleet.count))
            }
        }
    }

    /// Returns the time between two polls of the nodes: from two seconds for a small fleet to five seconds for 1,000
    /// clusters, because a long cluster list is more work for the nodes.
    private func pause(betweenSurveysOf clusters: Int) -> Duration {
        min(configuration.interval, .milliseconds(min(2_000 + 3 * clusters, 5_000)))
    }

    /// Applies the retention policy to all clusters once an hour, including clusters that get no new snapshots.
    private func sweep() async throws {
        while true {
            let retention = configuration.retention
            do {
                // Prune one cluster per write, so that log entries can be archived in between.
                for id in try await database.reading({ try $0.identities() }) {
                    try Task.checkCancellation()
                    _ = try await database.writing { try $0.prune(retention, ofIdentity: id) }
                }
                while try await database.writing({ try $0.shrink() }) { try Task.checkCancellation() }
            } catch {
                try Task.checkCancellation()
                counters.noteFailure(error)
                logger.warning("what is too old can't be removed now: \(error)")
            }
            // Poll, because snapshots expire with the passage of time and no event signals that.
            try await Task.sleep(for: Self.sweepInterval)
        }
    }

    private func limitSize() async throws {
        let limit = SizeLimit(database: database, logger: logger)
        while true {
            do {
                if try await limit.enforce(on: configuration.retention) { counters.update { $0.shortenings += 1 } }
            } catch {
                try Task.checkCancellation()
                counters.noteFailure(error)
                logger.warning("can't apply the archive's size limit: \(error)")
            }
            // Other programs change the free disk space too, so no event can trigger the check.
            try await Task.sleep(for: min(configuration.interval, Self.sizeCheckInterval))
        }
    }

    private func follower(
        of cluster: FollowedCluster, _ client: FlotillaClient, _ changes: FleetChanges,
        _ limiters: (snapshots: KeyedSemaphores<NodeName>, logs: KeyedSemaphores<NodeName>)
    ) -> ClusterFollower {
        var logger = logger
        logger[metadataKey: "cluster"] = "\(cluster.name)"
        logger[metadataKey: "id"] = "\(cluster.id)"
        return ClusterFollower(
            cluster: cluster, client: client, database: database, configuration: configuration, counters: counters,
            limiters: limiters.snapshots, logLimiters: limiters.logs, newSnapshots: newSnapshots, logger: logger,
            stateSizes: stateSizes, changes: changes)
    }
}

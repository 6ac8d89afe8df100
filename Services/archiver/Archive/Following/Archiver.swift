import FlotillaClient
import FlotillaWire
import Foundation
import Logging
import ServiceLifecycle

/// The settings of an archiver.
package struct ArchiverConfiguration: Sendable {
    /// Nodes to connect to; the others are found through them.
    package var endpoints: [NodeAddress]
    /// The directory with the archiver's certificate; `nil` for plain connections.
    package var certsDirectory: String?
    /// The file of the archive.
    package var database: String
    /// The clusters to archive; `nil` for all.
    package var clusters: Set<ClusterName>?
    /// How often a cluster that changes gets a snapshot, or is checked for the need of one.
    package var interval = Duration.seconds(300)
    /// Whether a large cluster gets a new snapshot only when its log has grown enough. Copies of the log are made meanwhile.
    package var defersSnapshots = true
    /// How many snapshots of each cluster stay, about an interval apart; `nil` for the default restore window.
    package var keep: Int?
    /// How many days back a restore can go at most; `nil` for no limit.
    package var keepDays: Double?
    /// zlib's level, 1 to 9.
    package var level = 3
    /// Whether logs are archived too.
    package var archivesLogs = true
    /// The shell command that copies each cluster's newest snapshot elsewhere; `nil` for no copies.
    package var copyCommand: String?
    /// Which snapshots stay as of now.
    var retention: Retention { Retention(count: keep, interval: interval, days: keepDays) }
    /// When the log does in place of a snapshot; `nil` if it never does.
    var deferral: SnapshotDeferral? { defersSnapshots && archivesLogs ? SnapshotDeferral(keepDays: keepDays) : nil }

    /// Takes the settings that have no default.
    package init(endpoints: [NodeAddress], database: String) {
        self.endpoints = endpoints
        self.database = database
    }
}

/// Keeps copies of clusters: snapshots of each, and the committed log between them.
struct Archiver: Service {
    /// How often the retention is applied to all clusters.
    private static let sweepInterval = Duration.seconds(3_600)
    /// How often the size of the archive is compared with its limit, at least.
    private static let sizeCheckInterval = Duration.seconds(30)
    /// How many snapshots are read from one node at a time: each takes a processor to compress.
    private static let pullsAtOnce = 2
    /// How many logs catch up at one node at a time: each holds a few MiB.
    private static let logReadsAtOnce = 8

    let configuration: ArchiverConfiguration
    let database: ArchiveDatabase
    let counters: ArchiverCounters
    /// Signalled for each new snapshot in the archive.
    let newSnapshots: Signal
    let logger: Logger
    private let stateSizes = StateSizes()

    /// Archives until it is told to stop. Nodes that can't be reached are waited for.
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
        // The client logs a warning if one node refuses it while others accept it.
        settings.logger = logger
        settings.logger.logLevel = max(logger.logLevel, .warning)
        var pause = Duration.seconds(1)
        while true {
            do { return try await FlotillaClient.connect(to: configuration.endpoints, configuration: settings) } catch {
                // The nodes may be about to get their access files.
                guard error.isOutage || error.code == .forbidden else { throw error }
                counters.noteFailure(error)
                logger.warning("no node can be reached: \(error)")
            }
            try await Task.sleep(for: pause)
            pause = min(pause * 2, .seconds(10))
        }
    }

    /// Surveys the fleet periodically, and starts a task for each new cluster.
    private func followClusters(of fleet: inout FollowedFleet, _ client: FlotillaClient) async throws {
        let limiters = (
            snapshots: KeyedSemaphores<NodeName>(Self.pullsAtOnce), logs: KeyedSemaphores<NodeName>(Self.logReadsAtOnce)
        )
        try await withThrowingDiscardingTaskGroup { group in
            group.addTask { try await sweep() }
            group.addTask { try await limitSize() }
            while true {
                do {
                    let survey = try await FleetSurvey.conduct(
                        with: client, of: configuration.clusters, known: fleet.undeleted, previous: fleet.mark)
                    for cluster in try await fleet.update(with: survey) {
                        let follower = follower(of: cluster, client, limiters)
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

    /// From two seconds for a small fleet to five for 1,000 clusters: a long list costs the nodes more work.
    private func pause(betweenSurveysOf clusters: Int) -> Duration {
        min(configuration.interval, .milliseconds(min(2_000 + 3 * clusters, 5_000)))
    }

    /// Applies the retention to all clusters, also to those that get no new snapshots.
    private func sweep() async throws {
        while true {
            let retention = configuration.retention
            do {
                // In small steps, so that logs are archived meanwhile.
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
            // Snapshots expire as time passes, so no event can trigger this.
            try await Task.sleep(for: Self.sweepInterval)
        }
    }

    private func limitSize() async throws {
        let limit = SizeLimit(database: database, logger: logger)
        while true {
            do { try await limit.enforce(on: configuration.retention) } catch {
                try Task.checkCancellation()
                counters.noteFailure(error)
                logger.warning("can't apply the archive's size limit: \(error)")
            }
            // Other programs change the free disk space too, so no event can trigger the check.
            try await Task.sleep(for: min(configuration.interval, Self.sizeCheckInterval))
        }
    }

    private func follower(
        of cluster: FollowedCluster, _ client: FlotillaClient,
        _ limiters: (snapshots: KeyedSemaphores<NodeName>, logs: KeyedSemaphores<NodeName>)
    ) -> ClusterFollower {
        var logger = logger
        logger[metadataKey: "cluster"] = "\(cluster.name)"
        logger[metadataKey: "id"] = "\(cluster.id)"
        return ClusterFollower(
            cluster: cluster, client: client, database: database, configuration: configuration, counters: counters,
            limiters: limiters.snapshots, logLimiters: limiters.logs, newSnapshots: newSnapshots, logger: logger,
            stateSizes: stateSizes)
    }
}

import FlotillaClient
import FlotillaWire
import Foundation
import Logging
import NIOCore
import ServiceLifecycle

/// How an archiver goes about its work.
public struct ArchiverConfiguration: Sendable {
    /// Nodes to connect to; the others are found through them.
    public var endpoints: [NodeAddress]
    /// The directory with the archiver's certificate; `nil` for plain connections.
    public var certsDirectory: String?
    /// The file of the archive.
    public var database: String
    /// The clusters to archive; `nil` for all.
    public var clusters: Set<ClusterName>?
    /// How old a cluster's newest snapshot may become while the cluster changes.
    public var interval = Duration.seconds(300)
    /// How many snapshots of each cluster stay, about an interval apart.
    public var keep = 10
    /// After how many days snapshots go, the newest of a cluster excepted; `nil` for never.
    public var keepDays: Double?
    /// zlib's level, 1 to 9.
    public var level = 3
    /// Whether logs are archived too.
    public var archivesLogs = true
    /// What the shell runs for a copy of each cluster's newest snapshot; `nil` for no copies.
    public var copyCommand: String?
    /// Which snapshots stay as of now.
    var retention: Retention { Retention(count: keep, interval: interval, days: keepDays) }

    /// The settings that have no default.
    public init(endpoints: [NodeAddress], database: String) {
        self.endpoints = endpoints
        self.database = database
    }
}

/// Keeps copies of clusters: a snapshot of each at every interval and whenever one is taken, and the committed log between
/// them.
struct Archiver: Service {
    /// How often it looks for new clusters.
    private static let lookAround = Duration.seconds(5)
    /// How often what is archived of all clusters is looked at.
    private static let sweepInterval = Duration.seconds(3_600)
    /// How many snapshots are pulled at a time: each takes a processor to compress.
    private static let pullsAtOnce = 2

    let configuration: ArchiverConfiguration
    let database: ArchiveDatabase
    let counters: ArchiverCounters
    let logger: Logger

    /// Archives until it is told to stop. Nodes that can't be reached are waited for.
    func run() async throws {
        try await cancelWhenGracefulShutdown {
            do { try await work() } catch is CancellationError {}
        }
    }

    private func work() async throws {
        let client = try await connect()
        do {
            // What waits for an answer of a node does not look whether it was cancelled.
            try await withTaskCancellationHandler {
                try await followClusters(client)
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
        while true {
            do { return try await FlotillaClient.connect(to: configuration.endpoints, configuration: settings) } catch {
                guard error.mayPass else { throw error }
                counters.update { $0.failures += 1 }
                logger.warning("no node can be reached: \(error)")
            }
            try await Task.sleep(for: .seconds(1))
        }
    }

    /// Has a task for each cluster, and one for each node that tells what is new.
    private func followClusters(_ client: FlotillaClient) async throws {
        let gate = Gate(Self.pullsAtOnce)
        var bells: [ClusterName: Bell] = [:]
        var register = ClusterRegister()
        var heard: Set<NodeAddress> = []
        let directory = BellDirectory()
        try await withThrowingDiscardingTaskGroup { group in
            group.addTask { try await sweep() }
            while true {
                try Task.checkCancellation()
                if let (nodes, clusters, answered) = await lookAround(client) {
                    let (new, deleted) = register.update(clusters, from: answered)
                    for name in new {
                        let bell = Bell()
                        bells[name] = bell
                        directory.set(bell, for: name)
                        counters.archived(name, at: .now)
                        let follower = follower(of: name, client, gate, bell)
                        group.addTask { try await follower.run() }
                    }
                    for name in deleted {
                        logger.info(
                            "a cluster is gone; what is archived of it stays", metadata: ["cluster": "\(name)"])
                        bells.removeValue(forKey: name)?.retire()
                        directory.set(nil, for: name)
                        counters.forget(name)
                    }
                    for node in nodes where heard.insert(node.address).inserted {
                        group.addTask { try await listen(to: node.address, client, directory) }
                    }
                }
                try await Task.sleep(for: Self.lookAround)
            }
        }
    }

    /// Removes what has become too old of clusters that are gone: no snapshot comes any more that would make it go.
    private func sweep() async throws {
        while true {
            let retention = configuration.retention
            do { _ = try await database.writing { try $0.prune(retention) } } catch {
                counters.update { $0.failures += 1 }
                logger.warning("what is too old can't be removed now: \(error)")
            }
            // What is too old becomes so by time alone.
            try await Task.sleep(for: Self.sweepInterval)
        }
    }

    private func follower(
        of name: ClusterName, _ client: FlotillaClient, _ gate: Gate, _ bell: Bell
    ) -> ClusterFollower {
        var logger = logger
        logger[metadataKey: "cluster"] = "\(name)"
        return ClusterFollower(
            name: name, client: client, database: database, configuration: configuration, counters: counters,
            gate: gate,
            bell: bell, logger: logger)
    }

    /// The nodes that are connected, the clusters that are to be archived, and who has told of them; `nil` when nobody does.
    private func lookAround(
        _ client: FlotillaClient
    ) async -> (nodes: [Hello.Node], clusters: [ClusterPage.Cluster], answered: Set<NodeName>)? {
        do {
            let nodes = try await client.nodes()
            let list = try await client.clusterList()
            // Nothing can be read of a cluster without a running member.
            let (all, answered) = (list.clusters.filter { list.presence(of: $0.id) == .running }, list.nodes)
            let wanted = all.filter { configuration.clusters?.contains($0.name) ?? true }
            let shared = Dictionary(grouping: wanted, by: \.name).filter { $0.value.count > 1 }.keys.sorted()
            for name in shared { logger.warning("several clusters are named \(name), and at most one is archived") }
            counters.update {
                for _ in shared { $0.failures += 1 }
                $0.lastPass = Date.now.timeIntervalSince1970
                $0.clusters = wanted.count
            }
            return (nodes, wanted, answered)
        } catch {
            counters.update { $0.failures += 1 }
            logger.warning("the clusters can't be listed: \(error)")
            return nil
        }
    }

    /// Hears from a node which snapshots were taken there.
    private func listen(to node: NodeAddress, _ client: FlotillaClient, _ directory: BellDirectory) async throws {
        var number: UInt64 = 0
        while true {
            try Task.checkCancellation()
            do {
                let news = try await client.snapshotsTaken(at: node, since: number, patience: .seconds(30))
                if news.isIncomplete, number != 0 { directory.ringAll() }
                number = news.number
                for cluster in Set(news.snapshots.map(\.cluster)) { directory.ring(cluster) }
            } catch let error as FlotillaError {
                logger.debug("node \(node) tells nothing: \(error)")
                try await Task.sleep(for: .seconds(1))
            }
        }
    }
}

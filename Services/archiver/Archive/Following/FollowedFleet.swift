import FlotillaClient
import FlotillaWire
import Foundation
import Logging

/// Tracks all clusters that are being archived. Compares the result of each poll of the nodes with the archive, and
/// reports missing or outdated backups.
struct FollowedFleet {
    /// How many seconds a cluster may lack a confirmed leader before a failure is counted. A normal election takes less
    /// time.
    static let leaderTimeout: TimeInterval = 60

    private let wanted: Set<ClusterName>?
    private let database: ArchiveDatabase
    private let counters: ArchiverCounters
    private let logger: Logger
    private(set) var clusters: [ClusterID: FollowedCluster] = [:]
    /// The ends of the backups whose snapshots were up to date in the last survey. This process does not move such an
    /// end while its cluster is unchanged.
    private var restingEnds: [ClusterID: ArchivedEnd] = [:]
    /// The value of `ArchiveDatabase.foreignWrites` before `restingEnds` was read.
    private var foreignWrites: Int?
    /// The clusters that the archive expects, but that no node has listed since this process started.
    private var unseen: Set<ClusterID> = []
    /// The nodes of each cluster that the archive expects.
    private var expected: [ClusterID: [NodeName]] = [:]
    /// The clusters whose deletion the archive has recorded.
    private var deleted: Set<ClusterID> = []
    private var register = ClusterRegister()
    /// When each cluster last had a confirmed leader, or was first seen.
    private var confirmed: [ClusterID: Date] = [:]
    /// The warnings from the last poll of the nodes, kept so that a persistent problem is logged only once.
    private var troubles: Set<String> = []

    /// Creates a tracker that has no clusters yet.
    ///
    /// - Parameter wanted: the names of the clusters to archive, all of which must exist; `nil` to archive all
    ///   clusters.
    init(wanted: Set<ClusterName>?, database: ArchiveDatabase, counters: ArchiverCounters, logger: Logger) {
        self.wanted = wanted
        self.database = database
        self.counters = counters
        self.logger = logger
    }

    var count: Int { clusters.count }

    /// The clusters that are not known to be deleted.
    var undeleted: [ClusterView] { clusters.values.filter { !deleted.contains($0.id) }.map(\.view) }

    /// Returns the end of the cluster's log according to the last poll of the nodes.
    func mark(of cluster: ClusterID) -> LogMark? { clusters[cluster]?.view.mark }

    /// Loads the clusters that the archiver tracked before it was restarted. They stay tracked until their nodes stop
    /// listing them, so that a cluster whose nodes are down is still reported as not being archived.
    mutating func expectArchived(now: Date = .now) async throws {
        let archived = try await database.reading { [wanted] database in
            try database.expectedClusters().filter { wanted?.contains($0.name) ?? true }.map {
                (view: ClusterView($0, reports: [], at: now, previous: nil), end: try database.end(of: $0.id))
            }
        }
        for (view, end) in archived {
            clusters[view.id] = FollowedCluster(view, archived: end, now: now)
            confirmed[view.id] = now
            unseen.insert(view.id)
            expected[view.id] = view.nodes
        }
        _ = register.update(archived.map(\.view), from: [])
        counters.update { $0.clusters = present }
    }

    /// The clusters that exist or may exist.
    private var present: [FollowedCluster] {
        clusters.values.filter { !register.isMissed($0.id) }.sorted { $0.id < $1.id }
    }

    /// Processes the result of a poll of the nodes, and records the time until which each cluster's backup is complete.
    ///
    /// - Returns: the newly discovered clusters.
    /// - Throws: if the archive can't be read, or its file was deleted or replaced. No backup is marked as up to date
    ///   in that case.
    mutating func update(with survey: FleetSurvey, now: Date = .now) async throws -> [FollowedCluster] {
        try database.checkFiles()
        let ends = try await ends(of: survey)
        var new: [FollowedCluster] = []
        var reached: [(ClusterID, LogMark)] = []
        var troubles: [String] = []
        for (view, end) in zip(survey.clusters, ends) {
            let cluster = clusters[view.id] ?? FollowedCluster(view, archived: end, now: now)
            if clusters.updateValue(cluster, forKey: view.id) == nil || unseen.remove(view.id) != nil {
                new.append(cluster)
            }
            if let mark = view.mark, end.isContradicted(by: mark.entry) {
                counters.update { $0.failures += 1 }
                troubles.append(
                    "cluster \(view.name) (\(view.id)) has lost entries that are in the archive. Its log goes on in another "
                        + "archive only; snapshots are archived still")
            }
            if view.mark != nil || confirmed[view.id] == nil { confirmed[view.id] = now }
            if let mark = cluster.update(view, archived: end) { reached.append((view.id, mark)) }
        }
        let found = Set(survey.clusters.map(\.id))
        deleted.subtract(found)
        for (id, cluster) in clusters where !found.contains(id) { cluster.noteAbsence() }
        for id in register.update(survey.clusters, from: survey.answered, isComplete: survey.silent.isEmpty) {
            retire(id)
        }
        troubles += publish(survey, now: now)
        do {
            try await recordDeletion(of: survey.deleted, at: now)
            try await recordExpected()
            try await database.writing { [reached] in try $0.cover(reached) }
        } catch {
            counters.noteFailure(error)
            troubles.append("the archive can't record how far it is complete")
            logger.debug("\(error)")
        }
        for trouble in troubles where !self.troubles.contains(trouble) { logger.warning("\(trouble)") }
        self.troubles = Set(troubles)
        return new
    }

    /// Returns the end of each surveyed cluster's backup, and reads only those that may have moved.
    private mutating func ends(of survey: FleetSurvey) async throws -> [ArchivedEnd] {
        let writes = survey.unchanged.isEmpty ? nil : try await database.writing { try $0.foreignWrites() }
        let resting = writes == foreignWrites ? restingEnds : [:]
        let ends = try await database.reading { database in
            try survey.clusters.map { view in
                try (survey.unchanged.contains(view.id) ? resting[view.id] : nil) ?? database.end(of: view.id)
            }
        }
        restingEnds.removeAll(keepingCapacity: true)
        for (view, end) in zip(survey.clusters, ends) where end.snapshot?.includes(view.goal) == true {
            restingEnds[view.id] = end
        }
        foreignWrites = writes
        return ends
    }

    private mutating func recordDeletion(of gone: [ClusterID], at now: Date) async throws {
        guard !gone.isEmpty else { return }
        try await database.writing {
            try $0.noteDeletion(of: gone.map(\.description), at: now.milliseconds * 1_000_000)
        }
        deleted.formUnion(gone.filter { clusters[$0] != nil })
    }

    private mutating func recordExpected() async throws {
        let views = present.map(\.view).filter { !deleted.contains($0.id) }
        let nodes = Dictionary(views.map { ($0.id, $0.nodes) }) { first, _ in first }
        let (changed, gone) = (views.filter { expected[$0.id] != $0.nodes }, expected.keys.filter { nodes[$0] == nil })
        try await database.writing { try $0.expect(changed, without: gone) }
        expected = nodes
    }

    private mutating func retire(_ id: ClusterID) {
        guard let cluster = clusters.removeValue(forKey: id) else { return }
        confirmed[id] = nil
        deleted.remove(id)
        cluster.retire()
        guard unseen.remove(id) == nil else { return }
        logger.info(
            "a cluster is gone; what is archived of it stays", metadata: ["cluster": "\(cluster.name)", "id": "\(id)"])
    }

    /// Updates the metrics.
    ///
    /// - Returns: one warning for each missing cluster, leaderless cluster and unresponsive node.
    private func publish(_ survey: FleetSurvey, now: Date) -> [String] {
        let present = present
        let missing = (wanted ?? []).subtracting(present.map(\.name)).sorted()
        let leaderless = present.filter { now.timeIntervalSince(confirmed[$0.id] ?? now) > Self.leaderTimeout }
        counters.update {
            $0.clusters = present
            $0.missingClusters = missing.count
            $0.silentNodes = survey.silent.count
            $0.failures += UInt64(missing.count + leaderless.count)
            $0.lastPass = now.timeIntervalSince1970
        }
        return missing.map { "cluster \($0) is named in `clusters`, but no node that answers runs it" }
            + leaderless.map { "cluster \($0.name) (\($0.id)) has no leader that a majority confirms to the archiver" }
            + survey.silent.map { "node \($0.name?.description ?? $0.address.description) does not answer" }
    }
}

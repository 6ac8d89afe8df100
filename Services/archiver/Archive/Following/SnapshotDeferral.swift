import FlotillaWire
import Foundation
import GRDB

/// When the archived log does in place of a new snapshot, so that a backup costs what has changed.
///
/// A snapshot is due once the log is as large as the last one. So snapshots never cost more than the log, and a restore
/// reads at most twice the state.
struct SnapshotDeferral {
    /// Snapshots up to this size are never deferred. They cost little, and each of their copies is complete.
    static let smallBytes: Int64 = 1 << 20
    /// About what a stretch costs beside its entries.
    private static let stretchBytes: Int64 = 256

    /// A cluster's newest snapshot, and the archived log after it.
    struct Backlog: Decodable, Sendable, FetchableRecord {
        var snapshotBytes: Int64
        /// In milliseconds since 1970.
        var archivedAt: Int64
        var logBytes: Int64
        var stretches: Int64
        var hasGap: Bool
    }

    /// A cluster that has changed gets a snapshot once its last one is this old.
    private let longest: TimeInterval

    /// - Parameter keepDays: only a newer snapshot lets old data go, so that must come soon enough.
    init(keepDays: Double?) { longest = min(1, (keepDays ?? .infinity) / 10) * 86_400 }

    func allows(_ backlog: Backlog, now: Date = .now) -> Bool {
        let age = now.timeIntervalSince1970 - Double(backlog.archivedAt) / 1_000
        return backlog.snapshotBytes > Self.smallBytes && !backlog.hasGap && abs(age) < longest
            && backlog.logBytes &+ backlog.stretches &* Self.stretchBytes < backlog.snapshotBytes
    }
}

extension ArchiveDatabase {
    /// - Returns: `nil` if the cluster has no snapshot.
    func backlog(of cluster: ClusterID) throws -> SnapshotDeferral.Backlog? {
        try reader.read { db in
            try SnapshotDeferral.Backlog.fetchOne(
                db,
                sql: """
                    SELECT fileBytes + entryBytes AS snapshotBytes, newest.archivedAt AS archivedAt,
                      coalesce(sum(rawBytes), 0) AS logBytes, count(firstIndex) AS stretches,
                      coalesce(sum(lastIndex - max(firstIndex - 1, logIndex)) < max(lastIndex) - logIndex, 0) AS hasGap
                    FROM (SELECT * FROM snapshot WHERE clusterID = ?1 ORDER BY term DESC, logIndex DESC LIMIT 1) AS newest
                    LEFT JOIN logChunk ON logChunk.clusterID = ?1 AND lastIndex > logIndex
                    GROUP BY newest.id
                    """, arguments: [cluster.description])
        }
    }
}

import FlotillaWire
import Foundation
import GRDB

/// Decides whether a cluster's next snapshot can be postponed because the archived log is sufficient. This keeps the
/// cost of a backup proportional to the amount of change.
///
/// A snapshot is due once the log is as large as the last snapshot. Snapshots therefore never cost more than the log,
/// and a restore reads at most twice the size of the state.
struct SnapshotDeferral {
    /// Snapshots up to this size are never postponed. They are cheap, and each of their off-site copies is a complete
    /// backup.
    static let smallBytes: Int64 = 1 << 20
    /// The approximate storage overhead of a log chunk, in addition to its entries.
    private static let stretchBytes: Int64 = 256

    /// The sizes of a cluster's newest snapshot and of the archived log after that snapshot.
    struct Backlog: Decodable, Sendable, FetchableRecord {
        var snapshotBytes: Int64
        /// When the snapshot was archived, in milliseconds since 1970.
        var archivedAt: Int64
        var logBytes: Int64
        var stretches: Int64
        var hasGap: Bool
    }

    /// The age, in seconds, at which a cluster's last snapshot is replaced if the cluster has changed at all.
    private let longest: TimeInterval

    /// Creates a policy that postpones a snapshot for at most one day, or for a tenth of `keepDays` if that is shorter.
    ///
    /// - Parameter keepDays: the age limit of the archive. Old data can be pruned only after a newer snapshot exists.
    init(keepDays: Double?) { longest = min(1, (keepDays ?? .infinity) / 10) * 86_400 }

    func allows(_ backlog: Backlog, now: Date = .now) -> Bool {
        let age = now.timeIntervalSince1970 - Double(backlog.archivedAt) / 1_000
        return backlog.snapshotBytes > Self.smallBytes && !backlog.hasGap && abs(age) < longest
            && backlog.logBytes &+ backlog.stretches &* Self.stretchBytes < backlog.snapshotBytes
    }
}

extension ArchiveDatabase {
    /// Returns the sizes of the cluster's newest snapshot and of the archived log after it, or `nil` if the cluster has
    /// no snapshot.
    func backlog(of cluster: ClusterID) throws -> SnapshotDeferral.Backlog? {
        try reader.read { db in
            try SnapshotDeferral.Backlog.fetchOne(
                db.cachedStatement(
                    sql: """
                        SELECT fileBytes + entryBytes AS snapshotBytes, newest.archivedAt AS archivedAt,
                          coalesce(sum(rawBytes), 0) AS logBytes, count(firstIndex) AS stretches,
                          coalesce(sum(lastIndex - max(firstIndex - 1, logIndex)) < max(lastIndex) - logIndex, 0) AS hasGap
                        FROM (SELECT * FROM snapshot WHERE clusterID = ?1 ORDER BY term DESC, logIndex DESC LIMIT 1) AS newest
                        LEFT JOIN logChunk ON logChunk.clusterID = ?1 AND lastIndex > logIndex
                        GROUP BY newest.id
                        """), arguments: [cluster.description])
        }
    }
}

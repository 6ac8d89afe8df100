import FlotillaWire
import GRDB

/// Deleting data from the archive. Deletion works even on a full disk, because it uses small transactions and can
/// release the space held by `DiskReserve`.
extension ArchiveDatabase {
    /// The numbers of snapshots and log chunks that were removed.
    package typealias Removed = (snapshots: Int, logs: Int)

    /// The maximum number of log chunks to delete in one transaction. Each chunk may modify a separate database page.
    private static let logsAtOnce = 200

    /// Returns the IDs of all clusters that have a snapshot.
    func identities() throws -> [String] {
        try reader.read { db in
            try String.fetchAll(db, sql: "SELECT DISTINCT clusterID FROM snapshot ORDER BY clusterID")
        }
    }

    /// Removes the snapshots that `retention` does not keep, and the log before the oldest remaining snapshot.
    ///
    /// - Parameter cluster: the cluster to prune; `nil` for all in the archive.
    @discardableResult
    package func prune(_ retention: Retention, of cluster: ClusterID? = nil) throws -> Removed {
        try (cluster.map { [$0.description] } ?? identities()).reduce((0, 0)) { sum, cluster in
            let removed = try prune(retention, ofIdentity: cluster)
            return (sum.snapshots + removed.snapshots, sum.logs + removed.logs)
        }
    }

    func prune(_ retention: Retention, ofIdentity cluster: String) throws -> Removed {
        let snapshots = try removeSnapshots(retention.superfluous(among: candidates(of: cluster)))
        let oldest = try reader.read { db in
            try Int64.fetchOne(
                db.cachedStatement(sql: "SELECT min(logIndex) FROM snapshot WHERE clusterID = ?"), arguments: [cluster])
        }
        let logs = try removeLogs(of: cluster, through: oldest ?? 0)
        if snapshots + logs > 0 { try shrink() }
        return (snapshots, logs)
    }

    /// Counts what `prune` would remove.
    func superfluous(by retention: Retention) throws -> Removed {
        try identities().reduce((0, 0)) { sum, cluster in
            let snapshots = try candidates(of: cluster)
            let gone = Set(retention.superfluous(among: snapshots))
            let logs = try reader.read { db in
                try Int.fetchOne(
                    db.cachedStatement(
                        sql:
                            "SELECT count(*) FROM logChunk WHERE clusterID = ? AND lastIndex <= (SELECT logIndex FROM snapshot WHERE id = ?)"
                    ),
                    arguments: [cluster, snapshots.first { !gone.contains($0.id) }?.id])
            }
            return (sum.snapshots + gone.count, sum.logs + (logs ?? 0))
        }
    }

    /// Removes all archived data of the cluster with the given ID.
    func remove(identity cluster: String) throws -> Removed {
        // Delete the log before the snapshots. If the removal is interrupted, the cluster still has a snapshot and so
        // still appears in `list`.
        let logs = try removeLogs(of: cluster, through: .max)
        try removing { db in
            for table in ["coverage", "copied", "copiedLog", "expected", "deleted"] where try db.tableExists(table) {
                try db.execute(sql: "DELETE FROM \(table) WHERE clusterID = ?", arguments: [cluster])
            }
        }
        return (try removeSnapshots(candidates(of: cluster).map(\.id)), logs)
    }

    /// Returns up to 256 MiB of free database pages to the file system.
    ///
    /// - Returns: whether another call could release more pages.
    @discardableResult
    func shrink() throws -> Bool {
        func freePages() throws -> Int { try pool.read { try Int.fetchOne($0, sql: "PRAGMA freelist_count") ?? 0 } }
        var (left, free) = (65_536, try freePages())
        while left > 0, free > 0 {
            // Limit each step according to the free disk space, because vacuuming writes the relocated pages to
            // SQLite's write-ahead log.
            let pages = min(left, max(64, min(8_192, try reserve.space().free / 4 / 4_096)))
            try removing { db in try db.execute(sql: "PRAGMA incremental_vacuum(\(pages))") }
            try emptyWriteAheadLog()
            let before = free
            (left, free) = (left - pages, try freePages())
            // Stop if no pages were released. A database that another program has created may not support incremental
            // vacuuming.
            guard free < before else { return false }
        }
        return free > 0
    }

    /// Runs a write transaction that adds no data. If the disk is nearly full, first frees the disk space that
    /// `DiskReserve` has set aside for deletions.
    private func removing<Value>(_ body: (Database) throws -> Value) throws -> Value {
        if try reserve.space().free < 2 * DiskReserve.bytes {
            try reserve.releaseIfShort()
            try emptyWriteAheadLog()
        }
        return try alone {
            // Check the free disk space again while holding the write lock, because a running archiver may have
            // refilled the file that reserves disk space (`DiskReserve`) in the meantime.
            try reserve.releaseIfShort()
            return try pool.write(body)
        }
    }

    private func removeSnapshots(_ numbers: [Int64]) throws -> Int {
        try numbers.reduce(0) { count, number in
            try removing { db in
                try db.execute(sql: "DELETE FROM snapshot WHERE id = ?", arguments: [number])
                return count + db.changesCount
            }
        }
    }

    private func removeLogs(of cluster: String, through index: Int64) throws -> Int {
        let old = "SELECT id FROM logChunk WHERE clusterID = ?1 AND firstIndex <= ?2 AND lastIndex <= ?2"
        var count = 0
        while try pool.read({
            try Int64.fetchOne($0.cachedStatement(sql: "\(old) LIMIT 1"), arguments: [cluster, index])
        }) != nil {
            count += try removing { db in
                try db.execute(
                    sql: "DELETE FROM logChunk WHERE id IN (\(old) ORDER BY firstIndex LIMIT \(Self.logsAtOnce))",
                    arguments: [cluster, index])
                return db.changesCount
            }
        }
        return count
    }

    /// Returns the snapshots of a cluster as input for the retention policy, ordered from oldest to newest.
    func candidates(of cluster: String) throws -> [Retention.Candidate] {
        let sql = """
            SELECT id, archivedAt,
              EXISTS (SELECT 1 FROM logChunk WHERE clusterID = ?1 AND firstIndex = logIndex + 1)
              AND coalesce((
                SELECT lastIndex FROM logChunk WHERE clusterID = ?1 AND firstIndex <= logIndex
                ORDER BY firstIndex DESC LIMIT 1), 0) < logIndex AS beginsLog
            FROM snapshot WHERE clusterID = ?1 ORDER BY term, logIndex
            """
        return try reader.read { db in
            try Row.fetchAll(db.cachedStatement(sql: sql), arguments: [cluster]).map { row in
                guard let id = Int64.fromDatabaseValue(row["id"]),
                    let archivedAt = Int64.fromDatabaseValue(row["archivedAt"]),
                    let beginsLog = Bool.fromDatabaseValue(row["beginsLog"])
                else {
                    throw ArchiveError(
                        .corrupted, "a snapshot has columns that can't be read; run `verify` for details")
                }
                return Retention.Candidate(id: id, archivedAt: archivedAt, beginsLog: beginsLog)
            }
        }
    }
}

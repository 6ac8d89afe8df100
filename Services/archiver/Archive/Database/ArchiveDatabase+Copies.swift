import Foundation
import GRDB

extension ArchiveDatabase {
    /// Records which of a cluster's backups the copy command has uploaded. Times are in milliseconds since 1970.
    struct CopyState: Decodable, Sendable, FetchableRecord {
        var clusterID: String
        /// The number of the snapshot that was archived last.
        var newest: Int64
        /// The number of the snapshot that was copied last.
        var copied: Int64?
        /// When the oldest snapshot that is newer than `copied` was archived; `nil` if there is no such snapshot.
        var uncopiedAt: Int64?
        /// When the oldest log chunk that has not been copied was archived. `nil` if there is no such chunk, or if the
        /// newest snapshot is so small that the cluster gets no log copies.
        var uncopiedLogAt: Int64?
        /// Whether the cluster's deletion has been copied; `nil` if the cluster has not been deleted.
        var isDeletionCopied: Bool?
    }

    /// Returns the progress of the off-site copies of every cluster that has a snapshot.
    func copyStates() throws -> [CopyState] {
        try reader.read { db in
            try CopyState.fetchAll(
                db.cachedStatement(
                    sql: """
                        WITH state AS (
                          SELECT clusterID, max(id) AS newest, copied.snapshot AS copied,
                            min(CASE WHEN id > coalesce(copied.snapshot, 0) THEN archivedAt END) AS uncopiedAt
                          FROM snapshot LEFT JOIN copied USING (clusterID) GROUP BY clusterID
                        ), base AS (
                          SELECT state.*, term, fileBytes + entryBytes AS bytes,
                            max(snapshot.logIndex, coalesce(copiedLog.logIndex, 0)) AS through
                          FROM state JOIN snapshot ON id = newest LEFT JOIN copiedLog ON copiedLog.clusterID = state.clusterID
                        )
                        SELECT clusterID, newest, copied, uncopiedAt, isCopied AS isDeletionCopied, CASE WHEN bytes > ? THEN (
                          SELECT archivedAt FROM logChunk
                          WHERE clusterID = base.clusterID AND lastIndex > through AND lastTerm >= term
                            AND firstIndex >= coalesce((
                              SELECT max(firstIndex) FROM logChunk WHERE clusterID = base.clusterID AND firstIndex <= through
                            ), 0)
                          ORDER BY firstIndex LIMIT 1) END AS uncopiedLogAt
                        FROM base LEFT JOIN deleted USING (clusterID) ORDER BY newest
                        """), arguments: [SnapshotDeferral.smallBytes])
        }
    }

    /// Selects the snapshot and log chunks for the next off-site copy of the cluster with the given ID.
    ///
    /// - Parameter isOfLog: whether to copy the log after the newest snapshot, because that snapshot has already been
    ///   copied.
    /// - Throws: `ArchiveError` with `notFound` if the cluster has no snapshot.
    func nextCopy(of cluster: String, isOfLog: Bool) throws -> ArchiveCopy {
        let (snapshot, hasDuplicateName, copiedIndex) = try reader.read { db in
            let sql = "SELECT * FROM snapshot WHERE id = (SELECT max(id) FROM snapshot WHERE clusterID = ?)"
            guard let snapshot = try ArchivedSnapshot.fetchOne(db.cachedStatement(sql: sql), arguments: [cluster])
            else {
                throw ArchiveError(.notFound, "the archive has no snapshot of the cluster \(cluster)")
            }
            let duplicate = try Int.fetchOne(
                db.cachedStatement(sql: "SELECT 1 FROM snapshot WHERE cluster = ? AND clusterID <> ? LIMIT 1"),
                arguments: [snapshot.cluster, cluster])
            let copied = try Int64.fetchOne(
                db.cachedStatement(sql: "SELECT logIndex FROM copiedLog WHERE clusterID = ?"), arguments: [cluster])
            return (snapshot, duplicate != nil, copied ?? 0)
        }
        if let time = try recordedDeletion(of: cluster) {
            let logs = try logs(of: cluster, after: snapshot)
            return ArchiveCopy(
                kind: .deletion(at: time), snapshot: snapshot, logs: logs, hasDuplicateName: hasDuplicateName)
        }
        // A snapshot that was archived a moment ago may already include all new entries. In that case, copy the
        // snapshot instead of the log.
        let logs = isOfLog ? try logs(of: cluster, after: snapshot).filter { $0.lastIndex > copiedIndex } : []
        return ArchiveCopy(
            kind: logs.isEmpty ? .snapshot : .log, snapshot: snapshot, logs: logs, hasDuplicateName: hasDuplicateName)
    }

    /// Records that the copy command has uploaded `copy` successfully.
    func note(_ copy: ArchiveCopy) throws {
        let cluster = copy.snapshot.clusterID
        try writeAlone(adding: 0) { db in
            // Record the index through which the log has been uploaded. Uploading a snapshot resets this index to the
            // snapshot's index, even if later entries were uploaded before, because the copy command may now upload to
            // a different destination.
            try db.execute(
                sql: "INSERT OR REPLACE INTO copiedLog (clusterID, logIndex) VALUES (?, ?)",
                arguments: [cluster, copy.lastIndex])
            guard copy.kind != .log else { return }
            try db.execute(
                sql: "INSERT OR REPLACE INTO copied (clusterID, snapshot) VALUES (?, ?)",
                arguments: [cluster, copy.snapshot.number])
            guard copy.kind != .snapshot else { return }
            try db.execute(sql: "UPDATE deleted SET isCopied = 1 WHERE clusterID = ?", arguments: [cluster])
        }
    }

    /// Copies log chunks unchanged from the archive `source` into this archive, in one transaction.
    func add(_ logs: [ArchivedLog], from source: ArchiveDatabase) throws {
        guard !logs.isEmpty else { return }
        let columns = """
            id, cluster, clusterID, firstIndex, lastIndex, firstTerm, lastTerm, firstTime, lastTime, rawBytes, checksum,
            data, archivedAt
            """
        try writeAlone(adding: 0) { db in
            for log in logs {
                let row = try source.reader.read {
                    try Row.fetchOne(
                        $0.cachedStatement(sql: "SELECT \(columns) FROM logChunk WHERE id = ?"), arguments: [log.id])
                }
                guard let row else { throw ArchiveError(.notFound, "\(log.label) are not in the archive any more") }
                try db.execute(
                    sql: "INSERT INTO logChunk (\(columns)) VALUES (\(databaseQuestionMarks(count: row.count)))",
                    arguments: StatementArguments(row.databaseValues))
            }
        }
    }
}

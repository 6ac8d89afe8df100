import FlotillaWire
import Foundation
import GRDB

/// The last entries of a cluster's archived snapshots and archived log.
struct ArchivedEnd: Sendable {
    /// The last entry that the newest snapshot includes, and that entry's timestamp.
    var snapshot: AppliedEntry?
    var snapshotTime: Date?
    /// The last entry of the archived log.
    var log: AppliedEntry?
    /// The last time at which the archive was known to contain all committed entries of the cluster (see `Coverage`).
    var coveredTime: Date?

    /// Returns whether the cluster has overwritten an entry of the archived log with an entry of a later term.
    ///
    /// - Parameter last: the last log entry of the cluster's leader.
    func isContradicted(by last: AppliedEntry) -> Bool {
        guard let log else { return false }
        return last.term > log.term && last.index <= log.index
    }

    /// Returns whether the archived snapshots and log can restore the cluster through `entry` or a later entry.
    func includes(_ entry: AppliedEntry) -> Bool {
        guard let snapshot else { return false }
        return snapshot.includes(entry) || log?.includes(entry) == true
    }
}

/// The last time at which the archive was known to contain all committed entries of a cluster. This is recorded
/// separately, because the log alone can't distinguish an idle cluster from an archiver that has stopped.
struct Coverage: Decodable, Equatable, FetchableRecord {
    /// The index and term of the cluster's last log entry at `time`.
    var logIndex: Int64
    var term: Int64
    /// When the archive was known to be complete, by the archiver's clock, in nanoseconds since 1970.
    var time: Int64
}

extension ArchiveDatabase {
    /// Returns the last entries of the cluster's archived snapshots and log, and the time until which the backup is
    /// known to be complete.
    func end(of cluster: ClusterID) throws -> ArchivedEnd {
        try reader.read { db in
            func last(_ sql: String) throws -> (entry: AppliedEntry, time: Date)? {
                let statement = try db.cachedStatement(sql: sql)
                guard let row = try Row.fetchOne(statement, arguments: [cluster.description]) else { return nil }
                let numbers: [UInt64] = row.databaseValues.compactMap(Int64.fromDatabaseValue).map {
                    UInt64(clamping: $0)
                }
                guard numbers.count == 3 else {
                    throw ArchiveError(
                        .corrupted, "a row of cluster \(cluster) can't be read; run `verify` for details")
                }
                let entry = AppliedEntry(index: LogIndex(numbers[0]), term: Term(numbers[1]))
                return (entry, Date(timeIntervalSince1970: Double(numbers[2]) / 1e9))
            }
            let snapshot = try last(
                "SELECT logIndex, term, time FROM snapshot WHERE clusterID = ? ORDER BY term DESC, logIndex DESC LIMIT 1"
            )
            let log = try last(
                "SELECT lastIndex, lastTerm, lastTime FROM logChunk WHERE clusterID = ? ORDER BY firstIndex DESC LIMIT 1"
            )
            let covered = try last("SELECT logIndex, term, time FROM coverage WHERE clusterID = ?")
            return ArchivedEnd(
                snapshot: snapshot?.entry, snapshotTime: snapshot?.time, log: log?.entry, coveredTime: covered?.time)
        }
    }

    /// Returns a number that changes whenever another process has written to the archive.
    func foreignWrites() throws -> Int? {
        try pool.writeWithoutTransaction { try Int.fetchOne($0, sql: "PRAGMA data_version") }
    }

    /// Records, for each cluster, that its backup contained all committed entries at the time in the given `LogMark`.
    /// The archive must already contain the log entry that each `LogMark` names.
    func cover(_ marks: [(ClusterID, LogMark)]) throws {
        guard !marks.isEmpty else { return }
        try writeAlone(adding: marks.count * 128) { db in
            let statement = try db.cachedStatement(
                sql: """
                    INSERT INTO coverage (clusterID, logIndex, term, time) VALUES (?, ?, ?, ?)
                    ON CONFLICT (clusterID) DO UPDATE
                    SET logIndex = excluded.logIndex, term = excluded.term, time = excluded.time
                    """)
            for (cluster, mark) in marks {
                try statement.execute(arguments: [
                    cluster.description, Int64(clamping: mark.entry.index.rawValue),
                    Int64(clamping: mark.entry.term.rawValue), mark.time.milliseconds * 1_000_000,
                ])
            }
        }
    }

    /// Returns the last time at which the backup of the cluster with the given ID was known to be complete.
    ///
    /// - Returns: `nil` if no such time is recorded, as in archives written by releases before 0.3.
    func coverage(of cluster: String) throws -> Coverage? {
        try reader.read { db in
            guard try db.tableExists("coverage") else { return nil }
            return try Coverage.fetchOne(
                db.cachedStatement(sql: "SELECT * FROM coverage WHERE clusterID = ?"), arguments: [cluster])
        }
    }
}

import FlotillaWire
import Foundation
import GRDB

/// Where a cluster's archived snapshots and log end.
struct ArchivedEnd: Sendable {
    /// The last entry of the newest snapshot, and its time.
    var snapshot: AppliedEntry?
    var snapshotTime: Date?
    /// The last entry of the log.
    var log: AppliedEntry?
    /// The time of the cluster's `Coverage`.
    var coveredTime: Date?

    /// Whether the cluster has replaced an entry of the archived log with one of a later term.
    ///
    /// - Parameter last: the last entry of the cluster's leader.
    func isContradicted(by last: AppliedEntry) -> Bool {
        guard let log else { return false }
        return last.term > log.term && last.index <= log.index
    }

    /// Whether the cluster can be restored through this entry or a later one.
    func includes(_ entry: AppliedEntry) -> Bool {
        guard let snapshot else { return false }
        return snapshot.includes(entry) || log?.includes(entry) == true
    }
}

/// The last time at which the archive was known to have all entries of a cluster. The log alone can't distinguish an
/// idle cluster from an archiver that has stopped.
struct Coverage: Decodable, Equatable, FetchableRecord {
    /// The cluster had no entry after this one.
    var logIndex: Int64
    var term: Int64
    /// By the archiver's clock, in nanoseconds since 1970.
    var time: Int64
}

extension ArchiveDatabase {
    /// Where the snapshots and the log of a cluster end.
    func end(of cluster: ClusterID) throws -> ArchivedEnd {
        try reader.read { db in
            func last(_ sql: String) throws -> (entry: AppliedEntry, time: Date)? {
                let statement = try db.cachedStatement(sql: sql)
                guard let row = try Row.fetchOne(statement, arguments: [cluster.description]) else { return nil }
                let numbers: [UInt64] = row.databaseValues.compactMap(Int64.fromDatabaseValue).map {
                    UInt64(clamping: $0)
                }
                guard numbers.count == 3 else {
                    throw ArchiveError(.damaged, "a row of cluster \(cluster) can't be read; run `verify` for details")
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

    /// Records each cluster's coverage, from a mark whose entry is in the archive.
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

    /// - Returns: `nil` if none is recorded, as in archives of releases before 0.3.
    func coverage(of cluster: String) throws -> Coverage? {
        try reader.read { db in
            guard try db.tableExists("coverage") else { return nil }
            return try Coverage.fetchOne(db, sql: "SELECT * FROM coverage WHERE clusterID = ?", arguments: [cluster])
        }
    }
}

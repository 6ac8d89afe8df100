import FlotillaWire
import Foundation
import GRDB
import NIOCore

/// The metadata of a log chunk: a range of consecutive entries of a cluster's Raft log, stored as one row of the
/// archive.
package struct ArchivedLog: Codable, Equatable, Sendable, FetchableRecord {
    /// The chunk's row ID in the archive.
    package var id: Int64
    /// The cluster's name.
    package var cluster: String
    /// The cluster ID.
    package var clusterID: String
    /// The indexes of the first and the last entry.
    package var firstIndex: Int64
    package var lastIndex: Int64
    /// The terms of the first and the last entry.
    package var firstTerm: Int64
    package var lastTerm: Int64
    /// The leader's timestamps in the first and the last entry, in nanoseconds since 1970.
    package var firstTime: Int64
    package var lastTime: Int64
    /// The size of the entries, uncompressed.
    package var rawBytes: Int64
    /// When the chunk was archived, in milliseconds since 1970.
    package var archivedAt: Int64

    var label: String { "entries \(firstIndex) to \(lastIndex) of \(cluster)" }

    /// Returns whether this chunk contains entries that follow `snapshot`. A chunk that ends in an earlier term than
    /// the snapshot does not qualify, because the cluster has since lost those entries.
    func follows(_ snapshot: ArchivedSnapshot) -> Bool { lastIndex > snapshot.logIndex && lastTerm >= snapshot.term }
}

/// A compressed range of log entries that is about to be added to the archive.
struct NewLog: Sendable {
    var cluster: ClusterID
    var name: ClusterName
    var stretch: EntryRange
    var chunk: Chunk
}

extension ArchiveDatabase {
    private static let columns =
        "id, cluster, clusterID, firstIndex, lastIndex, firstTerm, lastTerm, firstTime, lastTime, rawBytes, archivedAt"

    /// Returns the log chunks of the cluster with the given ID, in log order.
    ///
    /// - Parameter snapshot: if given, only chunks that end after this snapshot are returned. Chunks that end in an
    ///   earlier term than the snapshot are omitted, because the cluster has since lost their entries.
    func logs(of cluster: String, after snapshot: ArchivedSnapshot? = nil) throws -> [ArchivedLog] {
        try reader.read { db in
            try ArchivedLog.fetchAll(
                db.cachedStatement(
                    sql: """
                        SELECT \(Self.columns) FROM logChunk WHERE clusterID = ? AND lastIndex > ? AND lastTerm >= ?
                        ORDER BY firstIndex
                        """), arguments: [cluster, snapshot?.logIndex ?? .min, snapshot?.term ?? .min])
        }
    }

    /// Returns the IDs of all clusters that have log entries in the archive.
    func identitiesWithLogs() throws -> [String] {
        try reader.read { db in
            try String.fetchAll(db, sql: "SELECT DISTINCT clusterID FROM logChunk ORDER BY clusterID")
        }
    }

    /// Returns the last index of a cluster's archived log; zero if no log is archived.
    func lastEntry(of cluster: ClusterID) throws -> LogIndex {
        try reader.read { try Self.lastEntry($0, of: cluster) }
    }

    private static func lastEntry(_ db: Database, of cluster: ClusterID) throws -> LogIndex {
        // Log chunks don't overlap, so the chunk with the highest first index also has the highest last index.
        let statement = try db.cachedStatement(
            sql: "SELECT lastIndex FROM logChunk WHERE clusterID = ? ORDER BY firstIndex DESC LIMIT 1")
        return LogIndex(UInt64(clamping: try Int64.fetchOne(statement, arguments: [cluster.description]) ?? 0))
    }

    /// Returns the index after which archiving of a cluster's log continues: the last archived entry, or the oldest
    /// snapshot's last entry if that is later.
    ///
    /// - Returns: `nil` when there is no snapshot.
    func logEnd(of cluster: ClusterID) throws -> LogIndex? {
        guard let oldest = try firstSnapshot(of: cluster, from: .zero) else { return nil }
        return max(oldest, try lastEntry(of: cluster))
    }

    /// Returns the last index of a cluster's oldest snapshot that includes `index`.
    func firstSnapshot(of cluster: ClusterID, from index: LogIndex) throws -> LogIndex? {
        try reader.read { db in
            try Int64.fetchOne(
                db.cachedStatement(sql: "SELECT min(logIndex) FROM snapshot WHERE clusterID = ? AND logIndex >= ?"),
                arguments: [cluster.description, Int64(clamping: index.rawValue)]
            ).map { LogIndex(UInt64(clamping: $0)) }
        }
    }

    /// Returns the index and timestamp of the next archived position after `last`, which is either the first entry of a
    /// log chunk or the last entry of a snapshot. Returns `nil` if nothing later is archived.
    func next(after last: LastReachableEntry, of cluster: String) throws -> (index: Int64, time: Int64)? {
        try reader.read { db in
            let row = try Row.fetchOne(
                db.cachedStatement(
                    sql: """
                        SELECT firstIndex AS entry, firstTime AS time FROM logChunk
                        WHERE clusterID = ?1 AND firstIndex > ?2 AND lastTerm >= ?3
                        UNION ALL SELECT logIndex, time FROM snapshot WHERE clusterID = ?1 AND logIndex > ?2 AND term >= ?3
                        ORDER BY entry LIMIT 1
                        """), arguments: [cluster, last.index, last.term])
            guard let row, let entry = Int64.fromDatabaseValue(row["entry"]),
                let time = Int64.fromDatabaseValue(row["time"])
            else { return nil }
            return (entry, time)
        }
    }

    /// Returns the last chunk of a cluster's archived log.
    func lastLog(of cluster: String) throws -> ArchivedLog? {
        try reader.read { db in
            try ArchivedLog.fetchOne(
                db.cachedStatement(
                    sql: "SELECT \(Self.columns) FROM logChunk WHERE clusterID = ? ORDER BY firstIndex DESC LIMIT 1"),
                arguments: [cluster])
        }
    }

    /// Appends chunks to the archived logs, in one transaction.
    ///
    /// - Returns: for each chunk, whether it was added. A chunk is skipped if another archiver has stored any of its
    ///   entries.
    func add(_ logs: [NewLog], at now: Date) throws -> [Bool] {
        // In the size estimate, allow three pages per row: one in the table, and one in each of its two indexes.
        try writeAlone(adding: logs.reduce(0) { $0 + $1.chunk.data.count + 3 * 4_096 }) { db in
            let statement = try db.cachedStatement(
                sql: """
                    INSERT INTO logChunk (cluster, clusterID, firstIndex, lastIndex, firstTerm, lastTerm, firstTime,
                      lastTime, rawBytes, checksum, data, archivedAt)
                    VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)
                    """)
            return try logs.map { log in
                let (stretch, chunk) = (log.stretch, log.chunk)
                guard try Self.lastEntry(db, of: log.cluster) < stretch.first else { return false }
                try statement.execute(arguments: [
                    log.name.description, log.cluster.description, Int64(stretch.first.rawValue),
                    Int64(stretch.last.rawValue), Int64(stretch.firstTerm.rawValue), Int64(stretch.lastTerm.rawValue),
                    Int64(clamping: stretch.firstTime), Int64(clamping: stretch.lastTime), chunk.rawBytes,
                    Int64(chunk.checksum), Data(chunk.data), now.milliseconds,
                ])
                return true
            }
        }
    }

    /// Reads and decompresses a log chunk, and verifies every entry in the chunk.
    ///
    /// - Throws: `ArchiveError` with `corrupted`, or with `notFound` if the chunk has been pruned in the meantime.
    func entries(of log: ArchivedLog) throws -> ByteBuffer {
        let chunk = try reader.read { db -> Chunk in
            let row = try Row.fetchOne(
                db.cachedStatement(sql: "SELECT rawBytes, checksum, data FROM logChunk WHERE id = ?"),
                arguments: [log.id])
            guard let row else { throw ArchiveError(.notFound, "\(log.label) are not in the archive any more") }
            guard let rawBytes = Int.fromDatabaseValue(row["rawBytes"]),
                let number = Int64.fromDatabaseValue(row["checksum"]), let checksum = UInt32(exactly: number),
                let data = Data.fromDatabaseValue(row["data"])
            else { throw ArchiveError(.corrupted, "\(log.label): columns that can't be read") }
            return Chunk(stored: .entries, rawBytes: rawBytes, checksum: checksum, data: Array(data))
        }
        let bytes = try chunk.bytes(log.label)
        guard let stretch = try EntryRange.verify(bytes, log.label), stretch == EntryRange(log) else {
            throw ArchiveError(.corrupted, "\(log.label): the stored data contains different entries")
        }
        return bytes
    }
}

extension EntryRange {
    /// Creates the range of entries that a log chunk's database row describes. Returns `nil` if an index, term or
    /// timestamp in the row is negative.
    fileprivate init?(_ log: ArchivedLog) {
        guard let first = UInt64(exactly: log.firstIndex), let last = UInt64(exactly: log.lastIndex),
            let firstTerm = UInt64(exactly: log.firstTerm), let lastTerm = UInt64(exactly: log.lastTerm),
            let firstTime = UInt64(exactly: log.firstTime), let lastTime = UInt64(exactly: log.lastTime)
        else { return nil }
        self.init(
            first: LogIndex(first), firstTerm: Term(firstTerm), firstTime: firstTime, last: LogIndex(last),
            lastTerm: Term(lastTerm), lastTime: lastTime)
    }
}

extension Date {
    /// Milliseconds since 1970.
    var milliseconds: Int64 { Int64(timeIntervalSince1970 * 1_000) }
}

extension ArchiveDatabase {
    /// How many snapshots there are, and how many bytes of the file are in use.
    func size() throws -> (snapshots: Int, bytes: Int) {
        try reader.read { db in
            func number(_ sql: String) throws -> Int { try Int.fetchOne(db, sql: sql) ?? 0 }
            let pages = try number("PRAGMA page_count") - number("PRAGMA freelist_count")
            return (try number("SELECT count(*) FROM snapshot"), try pages * number("PRAGMA page_size"))
        }
    }
}

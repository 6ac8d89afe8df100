import FlotillaWire
import Foundation
import GRDB

extension ArchiveDatabase {
    /// Returns the snapshots of the clusters named `cluster`, or all snapshots if `cluster` is `nil`, sorted by cluster
    /// and then by log index.
    package func snapshots(of cluster: String? = nil) throws -> [ArchivedSnapshot] {
        try reader.read { db in
            try ArchivedSnapshot.fetchAll(
                db.cachedStatement(
                    sql: """
                        SELECT * FROM snapshot WHERE ?1 IS NULL OR cluster = ?1
                        ORDER BY cluster, clusterID, logIndex, term
                        """), arguments: [cluster])
        }
    }

    /// The time of each cluster's oldest snapshot, in nanoseconds since 1970, by cluster ID.
    func oldestRestorableTimes() throws -> [String: Int64] {
        try reader.read { db in
            let rows = try Row.fetchAll(db, sql: "SELECT clusterID, min(time) FROM snapshot GROUP BY clusterID")
            return try rows.reduce(into: [:]) { times, row in
                times[try row.decode(String.self, atIndex: 0)] = try row.decode(Int64.self, atIndex: 1)
            }
        }
    }

    /// Returns the snapshot with the given number.
    ///
    /// - Throws: `ArchiveError` with `notFound`.
    package func snapshot(_ number: Int64) throws -> ArchivedSnapshot {
        try reader.read { db in
            guard let found = try ArchivedSnapshot.fetchOne(db, key: number) else {
                throw ArchiveError(.notFound, "the archive has no snapshot \(number)")
            }
            return found
        }
    }

    /// Stores a snapshot and all chunks in `spool`, in one transaction.
    ///
    /// - Returns: the snapshot's number; `nil` if another archiver has already stored the same snapshot.
    func add(_ snapshot: ArchivedSnapshot, _ spool: ChunkSpool) throws -> Int64? {
        let number = try writeAlone(adding: Int(spool.byteCount)) { db -> Int64? in
            try snapshot.insert(db, onConflict: .ignore)
            guard db.changesCount == 1 else { return nil }
            let number = db.lastInsertedRowID
            let statement = try db.makeStatement(
                sql: """
                    INSERT INTO snapshotChunk (snapshot, number, kind, rawBytes, checksum, data)
                    VALUES (?, ?, ?, ?, ?, ?)
                    """)
            for position in 0..<spool.count {
                let chunk = try spool[position]
                try statement.execute(
                    arguments: [
                        number, position, chunk.kind.rawValue, chunk.rawBytes, Int64(chunk.checksum), Data(chunk.data),
                    ])
            }
            return number
        }
        try emptyWriteAheadLog()
        return number
    }

    /// Returns the snapshot's chunk at `position` without verifying it, or `nil` if `position` is past the last chunk.
    func chunk(_ position: Int, of snapshot: ArchivedSnapshot) throws -> Chunk? {
        try reader.read { db in
            let row = try Row.fetchOne(
                db.cachedStatement(
                    sql: "SELECT kind, rawBytes, checksum, data FROM snapshotChunk WHERE snapshot = ? AND number = ?"),
                arguments: [snapshot.id, position])
            guard let row else { return nil }
            guard let kind = (String.fromDatabaseValue(row["kind"])).flatMap(ChunkKind.init),
                let rawBytes = Int.fromDatabaseValue(row["rawBytes"]),
                let number = Int64.fromDatabaseValue(row["checksum"]), let checksum = UInt32(exactly: number),
                let data = Data.fromDatabaseValue(row["data"])
            else {
                throw ArchiveError(.corrupted, "\(snapshot.label): chunk \(position) has columns that can't be read")
            }
            return Chunk(stored: kind, rawBytes: rawBytes, checksum: checksum, data: Array(data))
        }
    }
}

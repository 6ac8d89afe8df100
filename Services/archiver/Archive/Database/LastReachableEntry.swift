import GRDB

/// The last entry that a restore can reach from a snapshot.
struct LastReachableEntry: Equatable {
    var index: Int64
    var term: Int64
    /// The leader's timestamp in the entry, in nanoseconds since 1970.
    var time: Int64

    /// Returns the time until which the cluster is known to have had no later entry, or `nil` if `coverage` is missing
    /// or refers to a later entry.
    func coveredTime(by coverage: Coverage?) -> Int64? {
        guard let coverage, coverage.logIndex <= index, coverage.term <= term else { return nil }
        return coverage.time
    }
}

extension ArchiveDatabase {
    /// Returns the last reachable entry for each snapshot of one cluster. It reads the ranges of the log only once.
    func reaches(of snapshots: [ArchivedSnapshot]) throws -> [LastReachableEntry] {
        guard let cluster = snapshots.first?.clusterID else { return [] }
        return try reader.read { db in
            let runs = try Self.runs(db, of: cluster)
            return try snapshots.map { snapshot in
                let own = LastReachableEntry(index: snapshot.logIndex, term: snapshot.term, time: snapshot.time)
                // Use wrapping arithmetic, because values from a corrupted database must not cause a trap.
                guard let run = runs.first(where: { $0.end.index > snapshot.logIndex }),
                    run.first &- 1 <= snapshot.logIndex
                else { return own }
                let statement = try db.cachedStatement(sql: "SELECT lastTerm, lastTime FROM logChunk WHERE id = ?")
                let row = try Row.fetchOne(statement, arguments: [run.end.row])
                let end = LastReachableEntry(
                    index: run.end.index, term: try row?.decode(atIndex: 0) ?? 0, time: try row?.decode(atIndex: 1) ?? 0
                )
                // Ignore an archived log that ends in an earlier term than the snapshot, because the cluster has since
                // lost those entries.
                return end.term < own.term ? own : end
            }
        }
    }

    /// A sequence of log chunks without a gap: its first index, its last index, and the row that contains the last
    /// entry.
    private typealias Run = (first: Int64, end: (index: Int64, row: Int64))

    private static func runs(_ db: Database, of cluster: String) throws -> [Run] {
        let statement = try db.cachedStatement(
            sql: "SELECT firstIndex, lastIndex, id FROM logChunk WHERE clusterID = ? ORDER BY firstIndex")
        let rows = try Row.fetchCursor(statement, arguments: [cluster])
        var runs: [Run] = []
        while let row = try rows.next() {
            let first: Int64 = try row.decode(atIndex: 0)
            let end: (index: Int64, row: Int64) = (try row.decode(atIndex: 1), try row.decode(atIndex: 2))
            if let last = runs.last, first &- 1 <= last.end.index {
                runs[runs.count - 1].end = end
            } else {
                runs.append((first, end))
            }
        }
        return runs
    }
}

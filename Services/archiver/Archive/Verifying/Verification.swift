import FlotillaWire
import GRDB

/// Verifies everything in an archive.
struct Verification {
    let database: ArchiveDatabase

    /// The result of verifying an archive.
    struct Findings: Sendable {
        var snapshots = 0
        var logs = 0
        /// One message for each corruption or inconsistency that was found.
        var problems: [String] = []
        /// Remarks that are not faults of the archive, such as gaps in a log.
        var notes: [String] = []
    }

    /// Verifies SQLite's own structure, every chunk of every snapshot, the decoding of every snapshot, and every entry
    /// of every log chunk.
    ///
    /// - Parameter cluster: if given, only the data of clusters with this name is verified.
    /// - Throws: SQLite's error if the file can't be read at all.
    func run(of cluster: String? = nil) async throws -> Findings {
        var findings = Findings()
        let structure = try await database.reader.read { db in
            try String.fetchAll(db, sql: "PRAGMA integrity_check(20)")
        }
        findings.problems += structure.filter { $0 != "ok" }.map { "the database: \($0)" }
        for snapshot in try database.snapshots(of: cluster) {
            findings.snapshots += 1
            do { try await ArchiveReader(database: database, snapshot: snapshot).read() } catch let error
                as ArchiveError
            {
                findings.problems.append(error.description)
            } catch let error as DatabaseError {
                findings.problems.append("\(snapshot.label): \(error)")
            }
        }
        let oldest = Dictionary(try database.snapshots().map { ($0.clusterID, $0.logIndex) }, uniquingKeysWith: min)
        // An off-site log copy legitimately has no snapshot. Recognize such a copy by its journal mode, because a
        // regular archive uses WAL mode.
        let mode = try await database.reader.read { try String.fetchOne($0, sql: "PRAGMA journal_mode") }
        let isCopyOfLog = oldest.isEmpty && mode == "delete"
        for identity in try database.identitiesWithLogs() {
            let logs = try database.logs(of: identity).filter { cluster == nil || $0.cluster == cluster }
            try check(logs, after: isCopyOfLog ? logs.first?.firstIndex : oldest[identity], &findings)
        }
        return findings
    }

    /// Verifies the log chunks of one cluster, and adds any corruption or gaps to `findings`.
    ///
    /// - Parameter oldest: the last index of the cluster's oldest snapshot; `nil` if the cluster has no snapshot.
    private func check(_ logs: [ArchivedLog], after oldest: Int64?, _ findings: inout Findings) throws {
        var reached = oldest
        for log in logs {
            findings.logs += 1
            do { _ = try database.entries(of: log) } catch let error as ArchiveError {
                findings.problems.append(error.description)
            } catch let error as DatabaseError {
                findings.problems.append("\(log.label): \(error)")
            }
            guard let before = reached else {
                findings.problems.append("\(log.label): no snapshot is of the same cluster")
                continue
            }
            // Use wrapping arithmetic, because values from a corrupted database must not cause a trap.
            if log.firstIndex > before, log.firstIndex &- before > 1 {
                findings.notes.append(
                    "entries after \(before) up to \(log.firstIndex) of \(log.cluster) are not archived")
            }
            reached = max(before, log.lastIndex)
        }
    }
}

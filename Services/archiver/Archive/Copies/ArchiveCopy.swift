import Foundation
import GRDB

/// A part of an archive that the copy command takes away, as an archive of its own.
struct ArchiveCopy: Sendable {
    enum Kind: Equatable {
        /// The snapshot alone.
        case snapshot
        /// Stretches of the log that no earlier copy has.
        case log
        /// The snapshot, the log after it, and the time of the cluster's deletion.
        case deletion(at: Int64)
    }

    let kind: Kind
    /// The cluster's newest snapshot. A copy of the log does not contain it.
    let snapshot: ArchivedSnapshot
    let logs: [ArchivedLog]
    /// Whether another cluster in the archive has the same name.
    let hasNamesake: Bool

    var lastIndex: Int64 { logs.last?.lastIndex ?? snapshot.logIndex }

    /// Follows the cluster's name and identity. So a command that keeps one file for each cluster never replaces a
    /// snapshot by a log.
    var suffix: String { kind == .log ? "@log" : "" }

    /// `CLUSTER/TIME-INDEX.sqlite`, by its last entry. The names of a cluster's copies sort by time.
    var name: String {
        let date = Date(timeIntervalSince1970: Double(logs.last?.lastTime ?? snapshot.time) / 1e9)
        let moment = date.formatted(
            Date.ISO8601FormatStyle(dateSeparator: .omitted, dateTimeSeparator: .standard, timeSeparator: .omitted))
        var parts = [moment, "\(lastIndex)"]
        if hasNamesake { parts.append(snapshot.clusterID) }
        if case .deletion = kind { parts.append("deleted") }
        return "\(snapshot.cluster)\(suffix)/\(parts.joined(separator: "-")).sqlite"
    }

    /// Writes the copy. When this returns, it is a single file and is verified.
    ///
    /// - Parameters:
    ///   - path: a file that does not exist.
    ///   - source: an archive that was opened for reading, so that nothing is pruned from it meanwhile.
    func write(to path: String, from source: ArchiveDatabase) async throws {
        let copy = try await source.reading { _ in try ArchiveDatabase(path: path, for: .archiving) }
        do {
            try await copy.writing { try fill($0, at: path, from: source) }
            if kind != .log { try await ArchiveReader(database: copy, snapshot: snapshot).read() }
            try await copy.reading { copy in for log in logs { _ = try copy.entries(of: log) } }
        } catch {
            // The copy is discarded, and the first error says why.
            try? await copy.writing { try $0.close() }
            throw error
        }
        try await copy.writing { copy in
            try copy.close()
            // With a write-ahead log, SQLite must make files beside the database to read it. Backups are often read-only.
            let file = try DatabaseQueue(path: path)
            let mode = try file.inDatabase { try String.fetchOne($0, sql: "PRAGMA journal_mode = DELETE") }
            try file.close()
            guard mode == "delete" else {
                throw ArchiveError(.damaged, "a part of the copy \(name) is in another file")
            }
        }
    }

    private func fill(_ copy: ArchiveDatabase, at path: String, from source: ArchiveDatabase) throws {
        if kind != .log {
            let spool = try ChunkSpool(directory: ArchiveDatabase.directory(of: path))
            while let chunk = try source.chunk(spool.count, of: snapshot) { try spool.append(chunk) }
            _ = try copy.add(snapshot, spool)
        }
        try copy.add(logs, from: source)
        if case .deletion(let time) = kind { try copy.noteDeletion(of: [snapshot.clusterID], at: time) }
    }
}

import Foundation

/// The contents of one off-site copy: a part of the archive that is written to a separate archive file, which the
/// operator's copy command then uploads.
struct ArchiveCopy: Sendable {
    enum Kind: Equatable {
        /// The copy contains only the cluster's newest snapshot.
        case snapshot
        /// The copy contains only the log chunks that have not been copied yet.
        case log
        /// The copy contains the newest snapshot, the log after the snapshot, and the time at which the cluster was
        /// deleted.
        case deletion(at: Int64)
    }

    let kind: Kind
    /// The cluster's newest snapshot. A copy of kind `.log` does not contain this snapshot.
    let snapshot: ArchivedSnapshot
    let logs: [ArchivedLog]
    /// Whether another cluster in the archive has the same name.
    let hasDuplicateName: Bool

    var lastIndex: Int64 { logs.last?.lastIndex ?? snapshot.logIndex }

    /// The text appended to the cluster's name and ID in the copy command's environment. Log copies have their own
    /// suffix, so that a command that keeps one file per cluster never overwrites a snapshot with a log.
    var suffix: String { kind == .log ? "@log" : "" }

    /// The suggested file name for the upload, `CLUSTER/TIME-INDEX.sqlite`, with the timestamp and index of the copy's
    /// last entry. The names of a cluster's copies therefore sort chronologically.
    var name: String {
        let date = Date(timeIntervalSince1970: Double(logs.last?.lastTime ?? snapshot.time) / 1e9)
        let moment = date.formatted(
            Date.ISO8601FormatStyle(dateSeparator: .omitted, dateTimeSeparator: .standard, timeSeparator: .omitted))
        var parts = [moment, "\(lastIndex)"]
        if hasDuplicateName { parts.append(snapshot.clusterID) }
        if case .deletion = kind { parts.append("deleted") }
        return "\(snapshot.cluster)\(suffix)/\(parts.joined(separator: "-")).sqlite"
    }

    /// Writes the copy as a single self-contained SQLite file, and verifies its contents.
    ///
    /// - Parameters:
    ///   - path: the file to create, which must not exist yet.
    ///   - source: the archive to copy from. It must be `frozen`, so that concurrent pruning cannot remove
    ///     the data.
    func write(to path: String, from source: ArchiveDatabase) async throws {
        let copy = try await source.reading { _ in try ArchiveDatabase(path: path, for: .copying) }
        do {
            try await copy.writing { try fill($0, at: path, from: source) }
            if kind != .log { try await ArchiveReader(database: copy, snapshot: snapshot).read() }
            try await copy.reading { copy in for log in logs { _ = try copy.entries(of: log) } }
        } catch {
            // Ignore a failure to close: the copy is discarded anyway, and the original error is more informative.
            try? await copy.writing { try $0.close() }
            throw error
        }
        try await copy.writing { try $0.close() }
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

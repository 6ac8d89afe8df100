import FlotillaWire

/// Verifies one snapshot or checkpoint.
struct SnapshotExamination {
    let parts: (kind: SnapshotKind, index: LogIndex, term: Term)
    let directory: SnapshotDirectory
    /// Whether this file is the newest snapshot, from which the member would restore its state at startup.
    let isNewest: Bool
    /// Whether a newer snapshot has replaced this file.
    let isSuperseded: Bool
    let files: AsyncFiles

    private var name: String { SnapshotFile.name(parts.kind, parts.index, parts.term) }
    private var path: String { directory.path(of: name) }

    private var advice: String {
        if isSuperseded { return Advice.superseded }
        return parts.kind == .checkpoint ? Advice.checkpoint : Advice.server
    }

    /// Verifies the whole file.
    ///
    /// - Returns: the indexes of the log entries that the snapshot needs; `nil` if the file is corrupted or is not the
    ///   newest snapshot.
    func run(_ log: inout FindingLog) async -> LiveIndexes? {
        log.count(bytes: (try? await files.size(path)) ?? 0)
        var reader: SnapshotReader
        do throws(StorageError) {
            reader = try await SnapshotReader.open(
                name, in: directory, index: parts.index, term: parts.term, files: files)
        } catch {
            log.add(error, file: path, at: 8, server: directory.server, advice: advice)
            return nil
        }
        var live: LiveIndexes?
        do throws(StorageError) {
            try await reader.verify()
            if isNewest { live = try await reader.liveIndexes() }
        } catch {
            log.add(error, file: path, at: reader.offset, server: directory.server, advice: advice)
        }
        // The file was only read, so a failed close loses nothing.
        try? await reader.close()
        return live
    }
}

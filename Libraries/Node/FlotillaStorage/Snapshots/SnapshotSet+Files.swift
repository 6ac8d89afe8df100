import FlotillaWire

/// The background jobs for a set of snapshots.
extension SnapshotSet {
    /// Loads all snapshots of a member. Deletes unfinished files, and verifies the header, the metadata and the end
    /// block of the other files. Loading can be interrupted at any point and repeated. A missing directory is treated
    /// as empty.
    ///
    /// - Returns: the set, and the corruption that was found. A corrupted file is kept until a newer snapshot replaces
    ///   it.
    /// - Throws: `version` for a file with an unsupported format, because that file may be newer than all readable
    ///   snapshots.
    package static func load(
        directory: SnapshotDirectory, files: AsyncFiles
    ) async throws(StorageError) -> (set: SnapshotSet, corruptions: [Corruption]) {
        var set = SnapshotSet(directory: directory)
        var corruptions: [Corruption] = []
        for name in try await names(in: directory, files) {
            if SnapshotFormat.isUnfinished(name) {
                try await asStorageError { () async throws(FileSystemError) in
                    try await files.removeIfThere(directory.path(of: name))
                }
            } else if let parts = SnapshotFile.parts(of: name) {
                try await set.inspect(parts, files, &corruptions)
            }
        }
        return (set, corruptions)
    }

    private static func names(
        in directory: SnapshotDirectory, _ files: AsyncFiles
    ) async throws(StorageError) -> [String] {
        do throws(FileSystemError) {
            // Sync the directory before relying on any file in it. The process that renamed a file may have been killed
            // before the new name was durable.
            try await files.perform(.syncDirectory(path: directory.path))
            return try await files.list(directory.path)
        } catch {
            if error.isNotFound { return [] }
            throw StorageError(error)
        }
    }

    /// Verifies one file and adds it to the set.
    mutating func inspect(
        _ parts: (kind: SnapshotKind, index: LogIndex, term: Term), _ files: AsyncFiles,
        _ corruptions: inout [Corruption]
    ) async throws(StorageError) {
        func file(bytes: UInt64, liveCount: Int) -> SnapshotFile {
            SnapshotFile(
                directory: directory, kind: parts.kind, index: parts.index, term: parts.term, bytes: bytes,
                liveCount: liveCount)
        }
        let name = SnapshotFile.name(parts.kind, parts.index, parts.term)
        do throws(StorageError) {
            let directory = directory
            let reader = try await StorageError.retryingReads { () async throws(StorageError) in
                try await SnapshotReader.open(
                    name, in: directory, index: parts.index, term: parts.term, files: files)
            }
            try await reader.close()
            insert(file(bytes: reader.byteCount, liveCount: reader.liveCount))
        } catch {
            // Treat a file that the disk can't read as corrupted. Throw any other error.
            guard error.code == .corrupt || error.isOfCorruption else { throw error }
            let path = directory.path(of: name)
            corruptions +=
                error.isOfCorruption
                ? [Corruption(file: path, offset: 0, kind: .snapshotBlock, server: directory.server, isRefusal: true)]
                : error.corruptions
            // The size lookup may fail too. Use 0 in that case, because the size of a corrupted file is not important.
            let size = try? await files.size(path)
            insertCorrupted(file(bytes: size ?? 0, liveCount: 0))
        }
    }

    /// Deletes files durably, in this order.
    package static func durablyRemove(
        _ obsolete: [SnapshotFile], files: AsyncFiles
    ) async throws(StorageError) {
        guard let directory = obsolete.first?.directory else { return }
        try await asStorageError { () async throws(FileSystemError) in
            for file in obsolete { try await files.removeIfThere(file.path) }
            try await files.perform(.syncDirectory(path: directory.path))
        }
    }
}

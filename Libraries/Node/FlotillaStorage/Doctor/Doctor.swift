import FlotillaWire

/// Verifies every byte of a stopped node's data directory and reports any problems.
///
/// The doctor only reads. Unlike recovery, it does not sync the files that it has read, so its findings describe the
/// files as the operating system returns them, which may include data that is not yet durable.
package struct Doctor: Sendable {
    private let dataDirectory: String
    private let walDirectory: String
    private let files: AsyncFiles

    /// Creates a doctor for a data directory.
    ///
    /// - Parameter walDirectory: the directory of the write-ahead log; `nil` for `wal` in the data directory.
    package init(dataDirectory: String, walDirectory: String? = nil, files: AsyncFiles) {
        self.dataDirectory = dataDirectory
        self.walDirectory = walDirectory ?? "\(dataDirectory)/wal"
        self.files = files
    }

    /// Examines the data directory and the write-ahead log, on the executor of the calling task.
    ///
    /// An unreadable file is reported like a corrupted file, and the examination continues. Memory use is limited to
    /// the longest write-ahead log file, plus the indexes and metadata of each member's segments and snapshots.
    ///
    /// - Parameter report: called with each finding, as soon as the affected member is known.
    /// - Throws: `locked` if a node is running on the directory, `setting` if the directory is not a node's data
    ///   directory, and the file system's error if the directory can't be listed.
    package func examine(_ report: @escaping @Sendable (Finding) -> Void) async throws(StorageError) -> DoctorSummary {
        let names = try await asStorageError { () async throws(FileSystemError) in try await files.list(dataDirectory) }
        let directory = NodeDirectory(path: dataDirectory, walPath: walDirectory, names: names, files: files)
        guard directory.isOfANode else {
            throw StorageError(.setting, "\(dataDirectory) is not the data directory of a node")
        }
        var log = FindingLog(report)
        let lock = try await directory.lock(&log)
        await examine(directory, &log)
        // Closing the file releases the lock. If the close fails, the lock is released when the process exits.
        if let lock { _ = try? await files.perform(.close(lock)) }
        return log.summary
    }

    private func examine(_ directory: NodeDirectory, _ log: inout FindingLog) async {
        let walNames = await directory.walNames(&log)
        let nodeID = await directory.identity(walNames: walNames, &log)
        var servers = ServersExamination(of: dataDirectory, files: files)
        await servers.load(&log)
        var wal = WALExamination(directory: walDirectory, nodeID: nodeID, bases: servers.bases, files: files)
        await wal.run(walNames, &log)
        await servers.run(with: wal, &log)
    }
}

/// How the log makes its writes durable on the file system that it runs on.
package enum WALWriteMode: String, Sendable {
    /// Opened with `O_DIRECT | O_DSYNC`; a write that returns is durable.
    case direct
    /// Opened with `O_DSYNC`; a write that returns is durable.
    case dataSyncOnWrite
    /// Each write is followed by `fdatasync`.
    case dataSync
    /// Each write is followed by `fsync`.
    case fullSync

    /// The options for opening a file to write batches.
    var openOptions: OpenOptions {
        switch self {
        case .direct: [.write, .direct, .dataSync]
        case .dataSyncOnWrite: [.write, .dataSync]
        case .dataSync, .fullSync: [.write]
        }
    }

    /// The options for opening a new file to fill it with zeros. Direct writes leave nothing in the page cache that
    /// later direct writes would have to evict.
    var preparationOptions: OpenOptions { self == .direct ? [.write, .createNew, .direct] : [.write, .createNew] }

    /// The options for opening a released file to give it a new header.
    var reuseOptions: OpenOptions { preparationOptions.subtracting(.createNew) }

    /// Returns the sync operation that makes a completed write durable, or `nil` if writes are already durable in this
    /// mode.
    func sync(_ file: OpenFile) -> FileOperation? {
        switch self {
        case .direct, .dataSyncOnWrite: nil
        case .dataSync: .syncData(file)
        case .fullSync: .syncAll(file)
        }
    }
}

extension WALSettings {
    /// Chooses the write mode for the file system of the log's directory. For `auto`, it writes one aligned block to a
    /// temporary file, since only an actual write shows whether direct writes work.
    package func resolveWriteMode(_ files: AsyncFiles) async throws(StorageError) -> WALWriteMode {
        switch syncMethod {
        case .datasync: return .dataSync
        case .sync: return .fullSync
        case .oSync: return DurableSync.comesWithOpenFlag ? .dataSyncOnWrite : .dataSync
        case .auto: return try await takesDirectWrites(files) ? .direct : .dataSync
        }
    }

    private func takesDirectWrites(_ files: AsyncFiles) async throws(StorageError) -> Bool {
        let path = "\(directory)/probe.tmp"
        do throws(FileSystemError) {
            try await files.removeIfThere(path)
            let block = AlignedMemory(capacity: WALFormat.blockBytes)
            try await files.with(path, [.write, .createNew, .direct, .dataSync]) {
                (file) async throws(FileSystemError) in
                try await files.perform(.write(file, at: 0, count: WALFormat.blockBytes, from: block))
            }
            try await files.removeIfThere(path)
            return true
        } catch {
            // Ignore a failure to delete the probe file, so that the original error is handled. The next startup
            // deletes a leftover file.
            _ = try? await files.removeIfThere(path)
            if error.isUnsupported { return false }
            throw StorageError(error)
        }
    }
}

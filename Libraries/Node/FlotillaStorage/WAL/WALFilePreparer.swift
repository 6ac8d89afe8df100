import FlotillaWire

/// A background job that preallocates files for the write-ahead log.
///
/// The job creates a file under a temporary name, fills the file with zeros, writes the header, syncs and renames the
/// file, and syncs the directory. Only then may batches be written to the file. Because every block has been written
/// once, later syncs don't have to write file system metadata, as they would for space that was only reserved with
/// `fallocate`.
///
/// A released file, which the log no longer needs, can be reused instead. Its blocks are already written, so it only
/// gets a new header, which invalidates all old data in the file.
package struct WALFilePreparer: Sendable {
    private let settings: WALSettings
    private let mode: WALWriteMode
    private let nodeID: NodeID

    /// Creates a preparer for a node's write-ahead log.
    package init(settings: WALSettings, mode: WALWriteMode, nodeID: NodeID) {
        self.settings = settings
        self.mode = mode
        self.nodeID = nodeID
    }

    /// Prepares one file.
    ///
    /// After an error, a released file that was to be reused is unchanged or deleted, and the requested file occupies
    /// no disk space beyond its header.
    ///
    /// - Parameters:
    ///   - wanted: the write-ahead log's request.
    ///   - salt: a random number, so that no record of another file is valid in this file.
    package func prepare(
        _ wanted: WantedFile, salt: UInt64, files: AsyncFiles
    ) async throws(FileSystemError) -> PreparedFile {
        let path = path(wanted.sequence)
        let temporary = path + ".tmp"
        do throws(FileSystemError) {
            return try await prepare(wanted, at: path, by: temporary, salt: salt, files: files)
        } catch {
            // Free the file's disk space. If the file already has its final name, truncate it instead of deleting it,
            // because the file `highest` may refer to it. Ignore errors here, so that the original error is thrown.
            _ = try? await files.removeIfThere(temporary)
            _ = try? await files.with(path, [.write, .headOnly]) { _ in }
            throw error
        }
    }

    private func prepare(
        _ wanted: WantedFile, at path: String, by temporary: String, salt: UInt64, files: AsyncFiles
    ) async throws(FileSystemError) -> PreparedFile {
        let highest = HighestFile(directory: settings.directory, nodeID: nodeID, files: files)
        let short = wanted.length == nil ? [] : try await preparedFiles(from: wanted.sequence, files)
        // Truncate the prepared log files that are too short for the request. They may occupy the disk space that is
        // needed to write the file `highest`, which records the last log file's number. Don't delete them until that
        // number has been lowered, or recovery would report them as missing.
        for name in short { try await files.with("\(settings.directory)/\(name)", [.write, .headOnly]) { _ in } }
        // Write the new log file's number to a temporary copy of the file `highest` first, so that a full disk fails
        // the job before an obsolete log file is reused. The log then deletes the obsolete file, which frees more space
        // than reusing it.
        try await highest.writeTemporary(wanted.sequence)
        try await files.removeIfThere(temporary)
        if !short.isEmpty { try await remove(short, from: wanted.sequence, highest, files) }
        let header = try await make(temporary, wanted, salt: salt, files: files)
        try await files.durablyRename(temporary, to: path, in: settings.directory)
        try await highest.confirm()
        return PreparedFile(header: header)
    }

    /// Returns the names of the log files whose sequence number is at least `first`. These files are preallocated and
    /// contain no batches. The caller replaces them if the write-ahead log has requested a minimum file length, because
    /// such a request means that they are too short.
    private func preparedFiles(from first: UInt64, _ files: AsyncFiles) async throws(FileSystemError) -> [String] {
        try await files.list(settings.directory).filter { name in
            WALFormat.sequence(ofFile: name).map { $0 >= first } ?? false
        }
    }

    private func remove(
        _ names: [String], from first: UInt64, _ highest: HighestFile, _ files: AsyncFiles
    ) async throws(FileSystemError) {
        // Lower the last file number that is recorded in the file `highest` before deleting the log files, so that
        // recovery after a crash between the two steps does not report them as missing.
        try await highest.write(first - 1)
        for name in names { try await files.removeIfThere("\(settings.directory)/\(name)") }
        try await files.perform(.syncDirectory(path: settings.directory))
        try await highest.writeTemporary(first)
    }

    private func path(_ sequence: UInt64) -> String { "\(settings.directory)/\(WALFormat.fileName(sequence))" }

    private func make(
        _ temporary: String, _ wanted: WantedFile, salt: UInt64, files: AsyncFiles
    ) async throws(FileSystemError) -> WALFileHeader {
        let length = max(wanted.length ?? 0, settings.fileBytes)
        if let released = wanted.released {
            // Rename the released file durably first. Its old name must not exist when its contents change, or when a
            // later log file is deleted.
            try await files.durablyRename(path(released), to: temporary, in: settings.directory)
            if let header = try await reuse(temporary, as: wanted.sequence, length, files: files) { return header }
            try await files.removeIfThere(temporary)
        }
        let header = WALFileHeader(
            sequence: wanted.sequence, salt: salt, nodeID: nodeID, length: length, isReused: false)
        try await files.with(temporary, mode.preparationOptions) { (file) async throws(FileSystemError) in
            try await files.perform(.zeroFill(file, count: header.length))
            // Sync the zeros before writing the header, so that a copy-on-write file system stores the header in
            // separate blocks. Otherwise, truncating the file to its header would free no space.
            if mode != .direct { try await files.perform(.syncData(file)) }
            try await begin(file, header, files: files)
        }
        return header
    }

    /// Writes a new header to a released file, so that the file can be reused. Returns `nil` if the file has the wrong
    /// length or its old header can't be read.
    private func reuse(
        _ path: String, as sequence: UInt64, _ length: UInt64, files: AsyncFiles
    ) async throws(FileSystemError) -> WALFileHeader? {
        try await files.with(path, mode.reuseOptions) { (file) async throws(FileSystemError) in
            let block = AlignedMemory(capacity: WALFormat.blockBytes)
            // Treat a read error like a corrupted header. The file's contents are no longer needed, so the error must
            // not make the write-ahead log fail.
            _ = try? await files.read(file, at: 0, count: WALFormat.blockBytes, into: block)
            guard let old = WALFileHeader(from: block.bytes, at: 0), old.length == length else {
                return nil
            }
            let header = WALFileHeader(
                sequence: sequence, salt: old.salt, nodeID: nodeID, length: old.length, isReused: true)
            try await begin(file, header, files: files)
            return header
        }
    }

    private func begin(_ file: OpenFile, _ header: WALFileHeader, files: AsyncFiles) async throws(FileSystemError) {
        let block = AlignedMemory(capacity: WALFormat.blockBytes)
        header.store(to: block.base)
        try await files.perform(.write(file, at: 0, count: WALFormat.blockBytes, from: block))
        try await files.perform(.syncAll(file))
    }
}

import FlotillaWire

/// Prepares files for the write-ahead log, as a background job.
///
/// It creates a file under a temporary name, fills it with zeros, writes the header, syncs and renames the file, and
/// syncs the directory. Only then may the file get a batch. Since every block was written once, later syncs don't have
/// to write metadata. A file that was only reserved (`fallocate`) would need that.
///
/// A released file was filled before, so it only gets a new header. That makes all old data in it invalid.
public struct WALFilePreparer: Sendable {
    private let settings: WALSettings
    private let mode: WALWriteMode
    private let nodeID: NodeID

    /// A preparer for a node's log.
    public init(settings: WALSettings, mode: WALWriteMode, nodeID: NodeID) {
        self.settings = settings
        self.mode = mode
        self.nodeID = nodeID
    }

    /// Prepares one file.
    ///
    /// After an error, a released file that was to be reused is unchanged or deleted, and the requested file takes no
    /// space.
    ///
    /// - Parameters:
    ///   - wanted: the request of the log.
    ///   - salt: a random number, so that no record of another file is valid in this one.
    public func prepare(
        _ wanted: WantedFile, salt: UInt64, files: AsyncFiles
    ) async throws(FileSystemError) -> PreparedFile {
        let path = path(wanted.sequence)
        let temporary = path + ".tmp"
        do throws(FileSystemError) {
            return try await prepare(wanted, at: path, by: temporary, salt: salt, files: files)
        } catch {
            // Frees the space that the file took. If the file has its final name already, it is truncated instead of
            // deleted, since the file `highest` may name it. Errors here are ignored, to report the first one.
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
        // These files may take the last free space, and `highest` needs some. They keep their names until it is
        // lowered. Otherwise recovery would miss them.
        for name in short { try await files.with("\(settings.directory)/\(name)", [.write, .headOnly]) { _ in } }
        // If there is no space for `highest`, stop here. A released file that is deleted then frees more space than a
        // reused one.
        try await highest.writeTemporary(wanted.sequence)
        try await files.removeIfThere(temporary)
        if !short.isEmpty { try await remove(short, from: wanted.sequence, highest, files) }
        let header = try await make(temporary, wanted, salt: salt, files: files)
        try await files.durablyRename(temporary, to: path, in: settings.directory)
        try await highest.confirm()
        return PreparedFile(header: header)
    }

    /// The names of the prepared files from a number on. No batch was written to them. A request with a minimum length
    /// means that they are too short, so they are replaced.
    private func preparedFiles(from first: UInt64, _ files: AsyncFiles) async throws(FileSystemError) -> [String] {
        try await files.list(settings.directory).filter { name in
            WALFormat.sequence(ofFile: name).map { $0 >= first } ?? false
        }
    }

    private func remove(
        _ names: [String], from first: UInt64, _ highest: HighestFile, _ files: AsyncFiles
    ) async throws(FileSystemError) {
        // Lowered first: after a crash in between, recovery must not miss the deleted files.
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
            // The old name must be durably gone before anything in the file changes, and before a later file is
            // deleted.
            try await files.durablyRename(path(released), to: temporary, in: settings.directory)
            if let header = try await reuse(temporary, as: wanted.sequence, length, files: files) { return header }
            try await files.removeIfThere(temporary)
        }
        let header = WALFileHeader(
            sequence: wanted.sequence, salt: salt, nodeID: nodeID, length: length, isReused: false)
        try await files.with(temporary, mode.preparationOptions) { (file) async throws(FileSystemError) in
            try await files.perform(.zeroFill(file, count: header.length))
            // On copy-on-write file systems, this gives the header its own blocks. Otherwise truncating the file behind
            // the header would free nothing.
            if mode != .direct { try await files.perform(.syncData(file)) }
            try await begin(file, header, files: files)
        }
        return header
    }

    /// Gives a released file a new header; `nil` if it has another length or its header can't be read.
    private func reuse(
        _ path: String, as sequence: UInt64, _ length: UInt64, files: AsyncFiles
    ) async throws(FileSystemError) -> WALFileHeader? {
        try await files.with(path, mode.reuseOptions) { (file) async throws(FileSystemError) in
            let block = AlignedMemory(capacity: WALFormat.blockBytes)
            // A read error has the same result as a damaged header. The file is not needed, so it is no reason to end
            // the log.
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

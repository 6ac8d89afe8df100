/// Crash-safe operations on file and directory names. The storage layer gives files and directories their final names
/// only with these functions, so that no directory sync is omitted.
extension AsyncFiles {
    /// Replaces a small file atomically: a crash leaves either the old file or the new file. Writes the new file under
    /// a temporary name, syncs and renames the file, and then syncs the directory.
    ///
    /// - Parameter memory: holds the contents in its first `count` bytes.
    package func durablyReplace(
        _ name: String, in directory: String, count: Int, from memory: AlignedMemory
    ) async throws(FileSystemError) {
        try await writeTemporary(name, in: directory, count: count, from: memory)
        try await renameTemporary(name, in: directory)
    }

    /// The first half of `durablyReplace`: writes the contents durably under a temporary name. Only this half needs
    /// disk space.
    func writeTemporary(
        _ name: String, in directory: String, count: Int, from memory: AlignedMemory
    ) async throws(FileSystemError) {
        let temporary = "\(directory)/\(name).tmp"
        try await removeIfThere(temporary)
        try await with(temporary, [.write, .createNew]) { (file) async throws(FileSystemError) in
            try await perform(.write(file, at: 0, count: count, from: memory))
            try await perform(.syncAll(file))
        }
    }

    /// The second half of `durablyReplace`: gives the temporary file its final name.
    func renameTemporary(_ name: String, in directory: String) async throws(FileSystemError) {
        try await durablyRename("\(directory)/\(name).tmp", to: "\(directory)/\(name)", in: directory)
    }

    /// Renames a file within a directory and syncs the directory.
    package func durablyRename(
        _ old: String, to new: String, in directory: String
    ) async throws(FileSystemError) {
        try await perform(.rename(from: old, to: new))
        try await perform(.syncDirectory(path: directory))
    }

    /// Creates a directory and any missing parent directories, and syncs the parent of each new directory.
    package func durablyMakeDirectory(_ path: String) async throws(FileSystemError) {
        var missing: [String] = []
        var current = path
        while !current.isEmpty, try await !isDirectory(current) {
            missing.append(current)
            current = Self.parent(of: current)
        }
        // Sync the parent of the deepest existing directory too. The process that created that directory may have been
        // killed before the directory's name was durable.
        if !current.isEmpty, current != "/" { try await syncParentIfAllowed(of: current) }
        for directory in missing.reversed() { try await durablyMakeLastDirectory(of: directory) }
    }

    /// Creates a directory unless it already exists, and syncs its parent. The parent directory must already be
    /// durable.
    func durablyMakeLastDirectory(of path: String) async throws(FileSystemError) {
        do {
            try await perform(.makeDirectory(path: path))
        } catch {
            guard error.isAlreadyThere else { throw error }
        }
        try await syncParent(of: path)
    }

    /// Syncs the parent directory of `path`, and ignores permission errors. If this user can't read the parent, another
    /// user created `path` and is responsible for making its name durable.
    private func syncParentIfAllowed(of path: String) async throws(FileSystemError) {
        do { try await syncParent(of: path) } catch {
            guard error.isNotAllowed else { throw error }
        }
    }

    private func syncParent(of path: String) async throws(FileSystemError) {
        let parent = Self.parent(of: path)
        try await perform(.syncDirectory(path: parent.isEmpty ? "." : parent))
    }

    /// Deletes a file if it exists.
    package func removeIfThere(_ path: String) async throws(FileSystemError) {
        do {
            try await perform(.remove(path: path))
        } catch {
            guard error.isNotFound else { throw error }
        }
    }

    private func isDirectory(_ path: String) async throws(FileSystemError) -> Bool {
        do {
            _ = try await list(path)
            return true
        } catch {
            if error.isNotFound { return false }
            throw error
        }
    }

    /// The directory that contains `path`; empty for a relative path with one component.
    static func parent(of path: String) -> String {
        var trimmed = path[...]
        while trimmed.count > 1, trimmed.last == "/" { trimmed = trimmed.dropLast() }
        guard let slash = trimmed.lastIndex(of: "/") else { return "" }
        return slash == trimmed.startIndex ? "/" : String(trimmed[..<slash])
    }
}

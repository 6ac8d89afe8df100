extension DataDirectory {
    /// Removes other users' access to the node's existing files, which must be on the real file system.
    ///
    /// Files that the node did not create are left alone. So are the permissions of a directory that contains such
    /// files, because it could be a shared directory such as `/tmp`.
    package func restrictAccess(_ files: AsyncFiles) async throws(FileSystemError) {
        try await Self.restrict(walPath, files, where: NodeDirectory.isOfLog)
        try await Self.restrict(path, files, where: NodeDirectory.isKnown)
    }

    private static func restrict(
        _ directory: String, _ files: AsyncFiles, where isOwn: (String) -> Bool
    ) async throws(FileSystemError) {
        let names = try await files.list(directory)
        let own = names.filter { isOwn($0.hasSuffix(".tmp") ? String($0.dropLast(4)) : $0) }
        for name in own { try await restrictTree("\(directory)/\(name)", files) }
        if own.count == names.count { try PrivateFiles.restrict(directory) }
    }

    /// Restricts a directory after its contents. A private directory therefore needs no visit, even after a crash.
    private static func restrictTree(_ path: String, _ files: AsyncFiles) async throws(FileSystemError) {
        guard PrivateFiles.isExposed(path) else { return }
        // Listing fails for a file, which has no contents to restrict.
        for name in (try? await files.list(path)) ?? [] { try await restrictTree("\(path)/\(name)", files) }
        try PrivateFiles.restrict(path)
    }
}

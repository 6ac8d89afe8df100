#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#elseif canImport(Darwin)
    import Darwin
#endif

extension SecurityFile {
    /// Creates or replaces a file atomically.
    ///
    /// A replaced file keeps its owner, group and permissions, because the user who renews certificates is rarely the
    /// user who reads them.
    ///
    /// - Parameter isSecret: Whether a new file is accessible only to its owner. A secret file that replaces another
    ///   file can keep its group permissions, but never has permissions for other users.
    package static func put(_ text: String, at path: String, isSecret: Bool = false) throws(SecurityFileError) {
        let new = path + ".new"
        unlink(new)
        let file = open(new, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard file >= 0 else { throw failure("written", path) }
        defer { close(file) }
        do throws(SecurityFileError) {
            try fill(file, Array(text.utf8), path)
            try hand(file, path, isSecret: isSecret)
            guard sync(file), rename(new, path) == 0 else { throw failure("written", path) }
        } catch {
            unlink(new)
            throw error
        }
    }

    /// Flushes the file to stable storage, and returns whether the flush succeeded.
    private static func sync(_ file: Int32) -> Bool {
        #if canImport(Darwin)
            // On Darwin, `fsync` leaves the data in the drive's cache. Fall back to `fsync` only on file systems
            // without `F_FULLFSYNC`, such as some network file systems.
            if fcntl(file, F_FULLFSYNC) == 0 { return true }
            guard errno == ENOTSUP else { return false }
        #endif
        return fsync(file) == 0
    }

    private static func fill(_ file: Int32, _ bytes: [UInt8], _ path: String) throws(SecurityFileError) {
        var rest = bytes[...]
        while !rest.isEmpty {
            let count = rest.withUnsafeBytes { write(file, $0.baseAddress, $0.count) }
            if count < 0, errno == EINTR { continue }
            guard count > 0 else { throw failure("written", path) }
            rest = rest.dropFirst(count)
        }
    }

    private static func hand(_ file: Int32, _ path: String, isSecret: Bool) throws(SecurityFileError) {
        var permissions: mode_t = isSecret ? 0o600 : 0o644
        var old = stat()
        // Keep the old permissions only if the old owner and group can be kept too. Otherwise, a different group would
        // gain access.
        if stat(path, &old) == 0, fchown(file, old.st_uid, old.st_gid) == 0 {
            permissions = old.st_mode & (isSecret ? 0o770 : 0o777)
        }
        guard fchmod(file, permissions) == 0 else { throw failure("written", path) }
    }
}

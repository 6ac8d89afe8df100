#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#elseif canImport(Darwin)
    import Darwin
#endif

/// The permissions of all files that contain users' data. They do not depend on a restrictive umask.
package enum PrivateFiles {
    package static let fileMode: mode_t = 0o600
    package static let directoryMode: mode_t = 0o700

    /// Returns the permissions that existing data keeps. The group keeps its access, because an operator or a
    /// container platform may have granted that access on purpose.
    package static func restricted(_ mode: mode_t) -> mode_t { mode & 0o7770 }

    /// Returns whether users other than the owner and the group have any access to a file or directory.
    package static func isExposed(_ path: String) -> Bool { exposedMode(of: path) != nil }

    /// Removes the access of other users from a file or directory. Does nothing if `path` does not exist.
    package static func restrict(_ path: String) throws(FileSystemError) {
        guard let mode = exposedMode(of: path), chmod(path, restricted(mode)) != 0 else { return }
        throw FileSystemError(operation: "chmod", path: path, errno: errno)
    }

    /// Creates an empty private file unless `path` exists.
    package static func create(_ path: String) throws(FileSystemError) {
        // An existing file is never opened, because closing it would release this process's POSIX locks on the file.
        let descriptor = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, fileMode)
        guard descriptor >= 0 || errno == EEXIST else {
            throw FileSystemError(operation: "create", path: path, errno: errno)
        }
        if descriptor >= 0 { close(descriptor) }
    }

    private static func exposedMode(of path: String) -> mode_t? {
        var status = stat()
        return stat(path, &status) == 0 && status.st_mode & 0o007 != 0 ? status.st_mode : nil
    }
}

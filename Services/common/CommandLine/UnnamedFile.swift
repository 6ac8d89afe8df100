import Foundation

/// Creates temporary files that have no directory entry, so that they disappear even if the process crashes.
package enum UnnamedFile {
    /// Creates an unnamed temporary file in `directory`, for reading and writing.
    ///
    /// - Returns: the file descriptor.
    package static func open(in directory: String) throws -> Int32 {
        let unnamed = openUnnamed(directory)
        if unnamed >= 0 { return unnamed }
        var template = Array((directory + "/.flotilla.XXXXXX").utf8CString)
        let descriptor = mkstemp(&template)
        guard descriptor >= 0 else {
            throw ControlFailure(
                ControlFailure.refused,
                "can't create a temporary file in \(directory): \(String(cString: strerror(errno)))", code: .fileError)
        }
        unlink(template)
        return descriptor
    }

    /// Creates an unnamed file in `directory`, for writing. Call `name(_:_:)` to give the file a path once it is
    /// complete.
    ///
    /// - Parameter permissions: the file's permissions, before the umask is applied.
    /// - Returns: the file descriptor; `nil` if the operating system or the file system does not support `O_TMPFILE`.
    package static func openToName(in directory: String, permissions: mode_t) -> Int32? {
        #if canImport(Glibc)
            let file = Foundation.open(directory, __O_TMPFILE | O_DIRECTORY | O_WRONLY | O_CLOEXEC, permissions)
            guard file >= 0 else { return nil }
            if access(link(to: file), F_OK) == 0 { return file }
            close(file)
        #endif
        return nil
    }

    /// Links a file from `openToName` to a path, which must not exist yet.
    ///
    /// - Returns: whether that succeeded. If not, `errno` says why.
    package static func name(_ file: Int32, _ path: String) -> Bool {
        linkat(AT_FDCWD, link(to: file), AT_FDCWD, path, AT_SYMLINK_FOLLOW) == 0
    }

    private static func link(to file: Int32) -> String { "/proc/self/fd/\(file)" }

    /// Opens a file with `O_TMPFILE`, so that no file remains even if the process is killed during creation. Returns a
    /// negative number if the operating system or the file system does not support that flag.
    private static func openUnnamed(_ directory: String) -> Int32 {
        #if canImport(Glibc)
            Foundation.open(directory, __O_TMPFILE | O_DIRECTORY | O_RDWR | O_CLOEXEC, 0o600)
        #else
            -1
        #endif
    }
}

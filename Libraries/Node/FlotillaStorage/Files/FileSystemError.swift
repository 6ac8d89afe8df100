#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#elseif canImport(Darwin)
    import Darwin
#endif

/// A failed system call.
package struct FileSystemError: Error, Equatable, CustomStringConvertible {
    /// The operation, as in `FileOperation.name`.
    package let operation: String
    /// The path of the file or directory.
    package let path: String
    /// The system's error number.
    package let errno: Int32

    package init(operation: String, path: String, errno: Int32) {
        self.operation = operation
        self.path = path
        self.errno = errno
    }

    /// The error for a file that is too long to be read as a whole.
    static func tooLong(_ path: String) -> FileSystemError {
        FileSystemError(operation: "read", path: path, errno: EFBIG)
    }

    /// Whether there is no space: the disk is full, or the user's quota is used up.
    package var isOutOfSpace: Bool { errno == ENOSPC || errno == EDQUOT }
    /// Whether the failed operation was an open, a read, a directory listing or a size lookup.
    package var isOfReading: Bool { ["open", "read", "list", "look up"].contains(operation) }
    /// Whether a read failed because the disk or its file system can't return stored data. Most corruption appears as
    /// such an error.
    package var isOfCorruption: Bool {
        isOfReading && (errno == EIO || errno == EBADMSG || errno == Self.needsCleaning)
    }
    /// The error number (`EUCLEAN`) with which Linux file systems report corruption of their own structures. Other
    /// systems don't define it.
    private static let needsCleaning: Int32 = 117
    /// Whether the file or directory does not exist.
    package var isNotFound: Bool { errno == ENOENT }
    /// Whether this user lacks the permission.
    package var isNotAllowed: Bool { errno == EACCES || errno == EPERM }
    /// Whether the operation failed because the file or directory already exists.
    package var isAlreadyThere: Bool { errno == EEXIST }
    /// Whether another process holds the lock.
    package var isLocked: Bool { errno == EWOULDBLOCK }
    /// Whether the file system does not support the operation or its options.
    package var isUnsupported: Bool { errno == EINVAL || errno == EOPNOTSUPP || errno == ENOSYS }

    package var description: String { "cannot \(operation) \(path): \(String(cString: strerror(errno)))" }
}

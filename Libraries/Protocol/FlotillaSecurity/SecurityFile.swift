import FlotillaWire

#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#elseif canImport(Darwin)
    import Darwin
#endif

/// An error about a certificate, key, password or access file. The description includes the file's path.
package struct SecurityFileError: Error, Equatable, CustomStringConvertible {
    package let description: String
    package init(_ description: String) { self.description = description }
}

/// The contents and permissions of a small file, such as a certificate or key file, read at one point in time.
package struct SecurityFile: Equatable, Sendable {
    package let path: String
    package let bytes: [UInt8]
    /// The file's POSIX permission bits for the owner, the group and other users.
    package let permissions: UInt32

    /// Reads the whole file at `path`. Throws if the file is not a regular file or exceeds `Limits.securityFileBytes`.
    package init(_ path: String) throws(SecurityFileError) {
        // Open without blocking, so that a FIFO or a device at `path` cannot make the call hang.
        let file = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
        guard file >= 0 else { throw Self.failure("read", path) }
        defer { close(file) }
        var status = stat()
        guard fstat(file, &status) == 0 else { throw Self.failure("read", path) }
        guard status.st_mode & S_IFMT == S_IFREG else { throw SecurityFileError("\(path) is not a file") }
        self.path = path
        permissions = UInt32(status.st_mode & 0o777)
        bytes = try Self.content(of: file, path)
    }

    /// Creates an in-memory file with the given text and owner-only permissions, without accessing the disk.
    init(_ path: String, text: String) { (self.path, bytes, permissions) = (path, Array(text.utf8), 0o600) }

    private static func content(of file: Int32, _ path: String) throws(SecurityFileError) -> [UInt8] {
        var bytes: [UInt8] = []
        var part = [UInt8](repeating: 0, count: 16 << 10)
        while true {
            let count = part.withUnsafeMutableBytes { read(file, $0.baseAddress, $0.count) }
            if count == 0 { return bytes }
            if count < 0, errno == EINTR { continue }
            guard count > 0 else { throw failure("read", path) }
            bytes += part.prefix(count)
            guard bytes.count <= Limits.securityFileBytes else {
                throw SecurityFileError("\(path) is larger than the limit of \(Limits.securityFileBytes) bytes")
            }
        }
    }

    /// Returns the error for the system call that has just failed, based on `errno`. `deed` is "read" or "written".
    static func failure(_ deed: String, _ path: String) -> SecurityFileError {
        let number = errno
        if number == ENOENT, deed == "read" { return SecurityFileError("\(path) is missing") }
        return SecurityFileError("\(path) can't be \(deed): \(String(cString: strerror(number)))")
    }

    /// Throws if the file, which holds a secret, is accessible to users other than its owner and group.
    package func requireSecrecy() throws(SecurityFileError) {
        guard permissions & 0o007 == 0 else {
            throw SecurityFileError("everybody can read \(path): \(command: "chmod 600 \(path)")")
        }
    }

    /// The file's contents as UTF-8 text, without a leading byte order mark.
    package var text: String {
        get throws(SecurityFileError) {
            let mark: [UInt8] = [0xef, 0xbb, 0xbf]
            let rest = bytes.starts(with: mark) ? bytes.dropFirst(mark.count) : bytes[...]
            guard let text = String(validating: rest, as: UTF8.self) else {
                throw SecurityFileError("\(path) is not UTF-8 text")
            }
            return text
        }
    }
}

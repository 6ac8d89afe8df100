import FlotillaWire

#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#elseif canImport(Darwin)
    import Darwin
#endif

/// What is wrong with a file of certificates, of a key or of rights, with its path.
package struct SecurityFileError: Error, Equatable, CustomStringConvertible {
    package let description: String
    init(_ description: String) { self.description = description }
}

/// A small file as it is at one moment.
package struct SecurityFile: Equatable, Sendable {
    package let path: String
    package let bytes: [UInt8]
    /// The nine bits that say who may do what with it.
    package let permissions: UInt32

    /// Reads all of it.
    package init(_ path: String) throws(SecurityFileError) {
        // Nothing else than a file is waited for.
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

    /// A file as it will be once it is written, for its owner only.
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

    /// What stands for the error of the last system call.
    static func failure(_ deed: String, _ path: String) -> SecurityFileError {
        let number = errno
        if number == ENOENT, deed == "read" { return SecurityFileError("\(path) is missing") }
        return SecurityFileError("\(path) can't be \(deed): \(String(cString: strerror(number)))")
    }

    /// Refuses a file that holds a secret and that everybody can read.
    func requireSecrecy() throws(SecurityFileError) {
        guard permissions & 0o007 == 0 else {
            throw SecurityFileError("everybody can read \(path): chmod 600 \(path)")
        }
    }

    /// The text, without the mark that some editors begin a file with.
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

import FlotillaKit
import Foundation

#if canImport(Glibc)
    import Glibc
#endif

/// The resource that the lock protects: a file that rejects a write whose fencing token is lower than the highest token
/// so far. This check keeps a former lock holder from writing.
///
/// The file works only on a single host. In production, a database or a service would track the highest token in the
/// same way.
struct FencedFile {
    /// The error for a write whose fencing token is lower than the token of an earlier write.
    struct TokenRefused: Error {}

    var path: String

    /// Appends `line` with the prefix `token <token>`, unless the file already contains a higher fencing token.
    ///
    /// - Throws: `TokenRefused` if the file contains a higher token. `POSIXError` or an error of `FileHandle` if the
    ///   file cannot be read or written.
    func append(_ line: String, token: LogIndex) throws {
        let descriptor = open(path, O_RDWR | O_CREAT | O_APPEND | O_CLOEXEC, 0o644)
        guard descriptor >= 0 else { throw POSIXError(.init(rawValue: errno) ?? .EIO) }
        let file = FileHandle(fileDescriptor: descriptor, closeOnDealloc: true)
        // Lock the file, so that checking the last token and appending the line are atomic. Closing the file releases
        // the lock.
        guard flock(descriptor, LOCK_EX) == 0 else { throw POSIXError(.init(rawValue: errno) ?? .EIO) }
        guard try lastToken(in: file) <= token else { throw TokenRefused() }
        try file.write(contentsOf: Data("token \(token) \(line)\n".utf8))
    }

    /// Returns the token of the file's last line, which is the highest token. The last line is complete, because each
    /// line is written with a single call.
    private func lastToken(in file: FileHandle) throws -> LogIndex {
        // Read only the last 256 bytes, which is more than the length of any line.
        let end = try file.seekToEnd()
        try file.seek(toOffset: end - min(end, 256))
        guard let tail = try file.readToEnd(), !tail.isEmpty else { return .zero }
        let words = String(decoding: tail, as: UTF8.self).split(separator: "\n").last?.split(separator: " ") ?? []
        guard words.count > 1, words[0] == "token", let token = UInt64(words[1]) else {
            throw CocoaError(.fileReadCorruptFile)
        }
        return LogIndex(token)
    }
}

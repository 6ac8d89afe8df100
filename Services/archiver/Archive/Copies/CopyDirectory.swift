import FlotillaStorage
import Foundation

/// The staging directory next to an archive, in which off-site copies are written before they are uploaded. The
/// directory is locked, so that only one archiver uses it at a time.
final class CopyDirectory: Sendable {
    private let path: String
    private let descriptor: Int32

    /// Creates the directory if necessary, and locks it until this object is deinitialized.
    ///
    /// - Returns: `nil` if another archiver holds the lock.
    init?(beside database: String) throws {
        path = database + ".copies"
        try FileManager.default.createDirectory(
            atPath: path, withIntermediateDirectories: true, attributes: [.posixPermissions: PrivateFiles.directoryMode]
        )
        descriptor = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard descriptor >= 0 else {
            throw ArchiveError(.notFound, "can't open the directory \(path): \(String(cString: strerror(errno)))")
        }
        // A file system that does not support `flock` returns a different error. In that case, continue without the
        // lock.
        if flock(descriptor, LOCK_EX | LOCK_NB) != 0, errno == EWOULDBLOCK { return nil }
    }

    deinit {
        // Unlock explicitly instead of relying on `close`, because a child process that is being spawned may briefly
        // hold a duplicate of the descriptor.
        flock(descriptor, LOCK_UN)
        close(descriptor)
    }

    /// Returns the path for a new copy. First deletes any earlier copy, which a killed archiver may have left.
    func makePlace() throws -> String {
        try clear()
        try FileManager.default.createDirectory(atPath: inner, withIntermediateDirectories: false)
        return inner + "/copy.sqlite"
    }

    /// Deletes the staged copy, if there is one.
    func clear() throws {
        if FileManager.default.fileExists(atPath: inner) { try FileManager.default.removeItem(atPath: inner) }
    }

    /// The subdirectory in which a copy is staged. A subdirectory is needed because creating an archive file locks the
    /// file's directory, and this object already holds the lock on the staging directory.
    private var inner: String { path + "/new" }
}

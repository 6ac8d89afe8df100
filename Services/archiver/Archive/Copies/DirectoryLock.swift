import Foundation
import GRDB

/// An advisory lock on a directory, across processes. It leaves no file, and is released when its process ends.
enum DirectoryLock {
    /// Waits for the lock, and runs `body` while holding the lock.
    ///
    /// - Parameter timeout: how long to wait for the lock; `nil` for no limit.
    /// - Throws: any error from `body`, `ArchiveError` if the directory can't be opened, and `SQLITE_BUSY` on a
    ///   timeout.
    static func hold<Value>(
        _ directory: String, timeout: Duration? = nil, _ body: () throws -> Value
    ) throws -> Value {
        let descriptor = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard descriptor >= 0 else {
            throw ArchiveError(.notFound, "can't open the directory \(directory): \(String(cString: strerror(errno)))")
        }
        defer { close(descriptor) }
        // If the file system does not support `flock`, run `body` without the lock. Such a file system is unsuitable
        // for SQLite anyway.
        let end = timeout.map { ContinuousClock.now + $0 }
        while flock(descriptor, end == nil ? LOCK_EX : LOCK_EX | LOCK_NB) != 0 {
            if errno == EINTR { continue }
            guard errno == EWOULDBLOCK, let end else { break }
            guard .now < end else {
                throw DatabaseError(resultCode: .SQLITE_BUSY, message: "another process is writing to \(directory)")
            }
            usleep(5_000)
        }
        return try body()
    }
}

import FlotillaStorage
import Foundation

/// Disk space that is set aside for deleting data from the archive, because SQLite needs free space even to delete.
///
/// The space is held by a file next to the archive, so other programs can't use it either.
struct DiskReserve: Sendable {
    /// The minimum size of the reserve file.
    static let bytes = 8 << 20
    /// The disk space that a transaction may need in addition to its data.
    private static let margin = 1 << 20

    private let name: String
    /// The real path of the archive. It is resolved on each use, because the path may be a symbolic link to another
    /// disk, whose target is created later.
    private var database: String { (name as NSString).resolvingSymlinksInPath }
    private var path: String { database + ".reserve" }

    /// Lets tests override the free disk space that the file system reports.
    private let freeBytes: (@Sendable () -> Int)?

    init(beside database: String, freeBytes: (@Sendable () -> Int)? = nil) {
        name = database
        self.freeBytes = freeBytes
    }

    /// The size of the disk, and how many bytes are free.
    func space() throws -> (total: Int, free: Int) {
        let disk = try FileManager.default.attributesOfFileSystem(forPath: ArchiveDatabase.directory(of: database))
        func bytes(_ key: FileAttributeKey) -> Int { Int(clamping: (disk[key] as? NSNumber)?.uint64Value ?? 0) }
        let total = bytes(.systemSize)
        // Some file systems report a size of zero. Treat them as unlimited, so that only a failed write shows that the
        // disk is full.
        return total == 0 ? (.max, .max) : (total, freeBytes?() ?? bytes(.systemFreeSize))
    }

    /// Fills the reserve file, and checks that the disk also has enough free space to add `bytes` to the archive.
    ///
    /// - Throws: `ArchiveError` with `full`.
    func claim(for bytes: Int) throws {
        // Reserve an extra 1% of the new data, because deleting a snapshot writes less than 1% of the snapshot's size.
        let lacking = try grow(to: Self.bytes + bytes / 100 / Self.margin * Self.margin)
        // SQLite writes all data twice: first to its write-ahead log, and then to the database file.
        let needed = 2 * bytes + Self.size(of: database + "-wal") + Self.margin + lacking
        let free = try space().free
        guard free >= needed else {
            throw ArchiveError(
                .full,
                """
                the disk of \(database) is full: \(needed) bytes are needed, \(free) are free. Free disk space, or run \
                `flotilla-archiver prune`
                """)
        }
    }

    /// Empties the reserve if the disk is nearly full. The empty file stays, to show that the archive has a reserve.
    func releaseIfShort() throws {
        guard try space().free < max(Self.bytes, Self.size(of: path)) else { return }
        guard truncate(path, 0) == 0 || errno == ENOENT else { throw ArchiveError(errno: errno, "can't empty \(path)") }
    }

    /// Refills the reserve file, if the file exists, as far as the free disk space allows.
    func refill() throws {
        if FileManager.default.fileExists(atPath: path) { _ = try grow(to: Self.bytes) }
    }

    /// Extends the reserve file to `size` bytes.
    ///
    /// - Returns: the number of bytes that could not be written because the disk is full.
    private func grow(to size: Int) throws -> Int {
        var left = size - Self.size(of: path)
        guard left > 0 else { return 0 }
        var isFull: Bool { errno == ENOSPC || errno == EDQUOT }
        let descriptor = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, PrivateFiles.fileMode)
        guard descriptor >= 0 else {
            if isFull { return left }
            throw ArchiveError(errno: errno, "can't open \(path)")
        }
        defer { close(descriptor) }
        // Write pseudo-random data, because zeros would occupy no space on a compressing file system.
        let noise = (0..<UInt64(Self.margin / 8)).map(\.hashValue)
        while left > 0 {
            let written = write(descriptor, noise, min(left, Self.margin))
            if written < 0, isFull { break }
            guard written > 0 || errno == EINTR else { throw ArchiveError(errno: errno, "can't write \(path)") }
            left -= max(0, written)
        }
        return left
    }

    /// The size of a file; zero if there is none.
    static func size(of path: String) -> Int {
        (try? FileManager.default.attributesOfItem(atPath: path)[.size] as? Int) ?? 0
    }
}

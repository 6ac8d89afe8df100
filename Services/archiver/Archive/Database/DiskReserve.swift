import Foundation

/// Room on the archive's disk that only removals may use: SQLite must write in order to delete.
///
/// The room is a file beside the archive, so other programs can't take it either.
struct DiskReserve: Sendable {
    /// The minimum size of the file.
    static let bytes = 8 << 20
    /// What a transaction may need beside its data.
    private static let margin = 1 << 20

    private let name: String
    /// Resolved on each use: the path may be a symbolic link to another disk, whose target is created later.
    private var database: String { (name as NSString).resolvingSymlinksInPath }
    private var path: String { database + ".reserve" }

    /// Stands in for the file system in tests.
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
        // Some file systems report no size. There, only a failed write shows that the disk is full.
        return total == 0 ? (.max, .max) : (total, freeBytes?() ?? bytes(.systemFreeSize))
    }

    /// Fills the reserve, and checks that the disk also has room to add `bytes`.
    ///
    /// - Throws: `ArchiveError` with `full`.
    func claim(for bytes: Int) throws {
        // Deleting a snapshot writes less than a hundredth of its size.
        let lacking = try grow(to: Self.bytes + bytes / 100 / Self.margin * Self.margin)
        // All is written twice: into the write-ahead log, and from there into the database.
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

    /// Refills a released reserve, as far as the disk has room.
    func refill() throws {
        if FileManager.default.fileExists(atPath: path) { _ = try grow(to: Self.bytes) }
    }

    /// - Returns: how many bytes the disk had no room for.
    private func grow(to size: Int) throws -> Int {
        var left = size - Self.size(of: path)
        guard left > 0 else { return 0 }
        var isFull: Bool { errno == ENOSPC || errno == EDQUOT }
        let descriptor = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0o644)
        guard descriptor >= 0 else {
            if isFull { return left }
            throw ArchiveError(errno: errno, "can't open \(path)")
        }
        defer { close(descriptor) }
        // A file system that compresses would keep no room for zeros.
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

import FlotillaStorage
import Foundation
import GRDB

/// The archive: an SQLite database that stores snapshots and ranges of Raft logs as compressed chunks.
///
/// `docs/internals/archive-format.md` describes the format. Several processes may have the archive open. A writer waits
/// for another writer for up to the busy timeout, and readers see only committed data.
package struct ArchiveDatabase: Sendable {
    /// The mode in which an archive is opened.
    package enum Purpose: Sendable {
        /// Read-only access to the archive as it was when it was opened. Later changes are invisible, so pruning can't
        /// remove data that the reader needs. SQLite's write-ahead log grows with those changes until the reader closes
        /// the archive.
        case reading
        /// Read and write access to an existing archive.
        case changing
        /// Read and write access for adding backups. The archive is created if it does not exist.
        case archiving
        /// Read and write access to a new off-site copy, which no other connection uses. The file has no write-ahead
        /// log: SQLite would need to create files beside it to read it, and backups are often in read-only directories.
        case copying
    }

    /// The SQLite `application_id` that marks a database as an archive: "FLTA" in ASCII.
    static let applicationID = 0x464c_5441
    static let busyTimeout = Duration.seconds(60)
    let pool: any DatabaseWriter
    let threads = ArchiveThreads()
    let reserve: DiskReserve
    private let keepsReserve: Bool
    private var view: DatabaseSnapshot?
    /// Detects that the database files were deleted or replaced while open. `nil` if the archive is open for
    /// reading or copying.
    private let files: OpenFiles?
    /// The connection for all reads.
    var reader: any DatabaseReader { view ?? pool }

    /// Opens the archive at `path`.
    ///
    /// - Parameters:
    ///   - keepsReserve: whether to reject writes that would leave too little disk space to delete data later.
    ///   - freeBytes: returns the free disk space; `nil` to query the file system.
    /// - Throws: `ArchiveError` with `notFound` or `notAnArchive`, or SQLite's error if SQLite can't open the file.
    package init(
        path: String, for purpose: Purpose, keepsReserve: Bool = false, freeBytes: (@Sendable () -> Int)? = nil
    ) throws {
        let reserve = DiskReserve(beside: path, freeBytes: freeBytes)
        self.reserve = reserve
        self.keepsReserve = keepsReserve
        if purpose == .reading {
            let opened = try Self.openWithoutWriting(path)
            (pool, view, files) = (opened, try opened.makeSnapshot(), nil)
        } else if purpose == .copying {
            (pool, view, files) = (try Self.createCopy(path), nil, nil)
        } else {
            // Lock the directory, because GRDB's migrator fails if another process creates the same tables
            // concurrently.
            pool = try DirectoryLock.hold(Self.directory(of: path)) {
                // SQLite needs some free disk space to open a database, so release the reserve file if the disk is
                // nearly full.
                try reserve.releaseIfShort()
                // Ignore a failure to refill the reserve file, because the next `DiskReserve.claim(for:)` reports the
                // cause.
                defer { try? reserve.refill() }
                return try Self.openForWriting(path, creating: purpose == .archiving)
            }
            (view, files) = (nil, OpenFiles(of: path))
        }
    }

    /// Returns the archive as it is now, for reading. As with `Purpose.reading`, later changes are invisible. The
    /// result must not be closed.
    func frozen() throws -> ArchiveDatabase {
        try checkFiles()
        var frozen = self
        frozen.view = try view ?? (pool as? DatabasePool)?.makeSnapshot()
        return frozen
    }

    /// Returns the directory that contains a file.
    static func directory(of path: String) -> String {
        let directory = (path as NSString).deletingLastPathComponent
        return directory.isEmpty ? "." : directory
    }

    private static var configuration: Configuration {
        var configuration = Configuration()
        configuration.busyMode = .timeout(busyTimeout / .seconds(1))
        configuration.foreignKeysEnabled = true
        configuration.prepareDatabase { db in
            guard !db.configuration.readonly else { return }
            // Without `fullfsync`, fsync on macOS leaves the data in the drive's cache. Other systems ignore the
            // setting.
            try db.execute(sql: "PRAGMA fullfsync = ON")
            // Incremental vacuuming lets the archiver return pruned space to the file system in small steps. The
            // setting takes effect only in an empty database.
            try db.execute(sql: "PRAGMA auto_vacuum = INCREMENTAL")
            // Some builds of SQLite overwrite all deleted data by default, which needs as much free disk space as the
            // data occupies.
            try db.execute(sql: "PRAGMA secure_delete = FAST")
            try db.execute(sql: "PRAGMA journal_size_limit = \(64 << 20)")
        }
        return configuration
    }

    private static func openForWriting(_ path: String, creating: Bool) throws -> DatabasePool {
        // Check read-only first that the file is an archive: a writable pool would change its journal mode.
        if !creating || FileManager.default.fileExists(atPath: path) {
            try openForReading(path, allowingUnfinished: creating).close()
        }
        // SQLite would create a file that every user can read. Its other files get the permissions of this file.
        try PrivateFiles.create(path)
        let pool = try DatabasePool(path: path, configuration: configuration)
        // Every commit must be durable when it returns, but GRDB opens a pool with a weaker `synchronous` level.
        try pool.writeWithoutTransaction { db in try db.execute(sql: "PRAGMA synchronous = FULL") }
        try migrator.migrate(pool)
        if creating { try pool.write { try $0.execute(sql: additions) } }
        return pool
    }

    private static func createCopy(_ path: String) throws -> DatabaseQueue {
        try PrivateFiles.create(path)
        let queue = try DatabaseQueue(path: path, configuration: configuration)
        // An unfinished copy is discarded, so its journal need not survive a crash.
        try queue.writeWithoutTransaction { try $0.execute(sql: "PRAGMA journal_mode = MEMORY") }
        try migrator.migrate(queue)
        try queue.write { try $0.execute(sql: additions) }
        return queue
    }

    /// Removes other users' access to the files of an existing archive.
    ///
    /// - Returns: an error for each file that stays accessible, for example because another user owns the file.
    static func restrictAccess(to path: String) -> [FileSystemError] {
        let file = URL(filePath: path).resolvingSymlinksInPath().path(percentEncoded: false)
        return ["", "-wal", "-shm", ".reserve"].compactMap { suffix in
            do throws(FileSystemError) { try PrivateFiles.restrict(file + suffix) } catch { return error }
            return nil
        }
    }

    /// Opens an archive for reading, even if nothing can be written: on a read-only mount, or on a full disk.
    private static func openWithoutWriting(_ path: String) throws -> DatabasePool {
        do { return try openForReading(path) } catch let error as DatabaseError
            where [.SQLITE_READONLY, .SQLITE_CANTOPEN, .SQLITE_IOERR, .SQLITE_FULL].contains(error.resultCode)
        {
            // SQLite could not create its auxiliary files next to the database. Open the database as immutable, which
            // needs no such files, provided that the main file contains all data.
            let file = URL(filePath: path).resolvingSymlinksInPath()
            for other in ["-wal", "-journal"] where DiskReserve.size(of: file.path(percentEncoded: false) + other) > 0 {
                throw ArchiveError(
                    .file,
                    "can't open \(path): \(error). A part of it is in \(path)\(other). Copy both files into a directory "
                        + "that can be written")
            }
            return try openAsItIs(path, as: file.absoluteString + "?immutable=1", allowingUnfinished: false)
        }
    }

    /// Opens an existing archive read-only, after rolling back any transaction that a killed writer has left
    /// unfinished.
    ///
    /// - Parameter allowingUnfinished: whether to accept a file whose tables have not been created yet.
    private static func openForReading(_ path: String, allowingUnfinished: Bool = false) throws -> DatabasePool {
        guard FileManager.default.fileExists(atPath: path) else {
            throw ArchiveError(.notFound, "there is no archive \(path)")
        }
        do { return try openAsItIs(path, allowingUnfinished: allowingUnfinished) } catch let error as DatabaseError
            where error.resultCode == .SQLITE_READONLY
        {
            // The last writer was killed in mid-transaction. SQLite rolls that back only on a writable connection.
            try DatabaseQueue(path: path).read { db in _ = try db.tableExists("snapshot") }
            return try openAsItIs(path, allowingUnfinished: allowingUnfinished)
        }
    }

    /// Opens the file read-only without any recovery, and checks that it is an archive that this release can read.
    ///
    /// - Parameter uri: an SQLite URI to open instead of `path`.
    private static func openAsItIs(
        _ path: String, as uri: String? = nil, allowingUnfinished: Bool
    ) throws -> DatabasePool {
        var configuration = configuration
        configuration.readonly = true
        do {
            let pool = try DatabasePool(path: uri ?? path, configuration: configuration)
            try pool.read { db in
                try checkIdentity(db, path)
                guard try !migrator.hasBeenSuperseded(db) else {
                    throw ArchiveError(.notAnArchive, "\(path) was written by a newer release")
                }
                guard try allowingUnfinished || migrator.hasCompletedMigrations(db) else {
                    throw ArchiveError(
                        .notFound, "there is no archive in \(path) yet: an archiver makes it when it runs")
                }
            }
            return pool
        } catch let error as DatabaseError where error.resultCode == .SQLITE_NOTADB {
            throw ArchiveError(.notAnArchive, "\(path) is not an SQLite database")
        }
    }

    private static func checkIdentity(_ db: Database, _ path: String) throws {
        let identity = try Int.fetchOne(db, sql: "PRAGMA application_id") ?? 0
        guard identity != applicationID else { return }
        // Accept an empty database that has only the migrator's table. The migrator creates that table first, and the
        // process may have been killed immediately afterwards.
        let others = try Int.fetchOne(db, sql: "SELECT count(*) FROM sqlite_master WHERE tbl_name <> 'grdb_migrations'")
        guard try identity == 0 && others == 0 && migrator.appliedIdentifiers(db).isEmpty else {
            throw ArchiveError(.notAnArchive, "\(path) is an SQLite database, but not an archive")
        }
    }

    private static var migrator: DatabaseMigrator {
        var migrator = DatabaseMigrator()
        migrator.registerMigration("1") { db in
            try db.execute(sql: "PRAGMA application_id = \(applicationID)")
            try db.execute(
                sql: """
                    CREATE TABLE snapshot (
                      id INTEGER PRIMARY KEY AUTOINCREMENT,
                      cluster TEXT NOT NULL,
                      clusterID TEXT NOT NULL,
                      machine TEXT NOT NULL,
                      machineVersion INTEGER NOT NULL,
                      machineConfiguration BLOB NOT NULL,
                      logIndex INTEGER NOT NULL,
                      term INTEGER NOT NULL,
                      time INTEGER NOT NULL,
                      members TEXT NOT NULL,
                      configurationIndex INTEGER NOT NULL,
                      source TEXT NOT NULL,
                      fileBytes INTEGER NOT NULL,
                      entryBytes INTEGER NOT NULL,
                      entryCount INTEGER NOT NULL,
                      chunks INTEGER NOT NULL,
                      storedBytes INTEGER NOT NULL,
                      checksum INTEGER NOT NULL,
                      archivedAt INTEGER NOT NULL,
                      seconds REAL NOT NULL,
                      rowChecksum INTEGER NOT NULL,
                      UNIQUE (clusterID, logIndex, term)
                    );
                    CREATE INDEX snapshotByCluster ON snapshot (cluster, logIndex);
                    CREATE TABLE snapshotChunk (
                      snapshot INTEGER NOT NULL REFERENCES snapshot (id) ON DELETE CASCADE,
                      number INTEGER NOT NULL,
                      kind TEXT NOT NULL CHECK (kind IN ('file', 'entries')),
                      rawBytes INTEGER NOT NULL,
                      checksum INTEGER NOT NULL,
                      data BLOB NOT NULL,
                      PRIMARY KEY (snapshot, number)
                    );
                    CREATE TABLE logChunk (
                      id INTEGER PRIMARY KEY AUTOINCREMENT,
                      cluster TEXT NOT NULL,
                      clusterID TEXT NOT NULL,
                      firstIndex INTEGER NOT NULL,
                      lastIndex INTEGER NOT NULL,
                      firstTerm INTEGER NOT NULL,
                      lastTerm INTEGER NOT NULL,
                      firstTime INTEGER NOT NULL,
                      lastTime INTEGER NOT NULL,
                      rawBytes INTEGER NOT NULL,
                      checksum INTEGER NOT NULL,
                      data BLOB NOT NULL,
                      archivedAt INTEGER NOT NULL,
                      UNIQUE (clusterID, firstIndex)
                    );
                    """)
        }
        return migrator
    }

    /// The SQL that creates the tables and the index introduced in releases 0.3 and 0.4. It is not registered as a
    /// migration, so that earlier releases can still read and write the archive.
    private static let additions = """
        CREATE TABLE IF NOT EXISTS coverage (
          clusterID TEXT NOT NULL PRIMARY KEY,
          logIndex INTEGER NOT NULL,
          term INTEGER NOT NULL,
          time INTEGER NOT NULL
        ) WITHOUT ROWID;
        CREATE TABLE IF NOT EXISTS copied (
          clusterID TEXT NOT NULL PRIMARY KEY,
          snapshot INTEGER NOT NULL
        ) WITHOUT ROWID;
        CREATE TABLE IF NOT EXISTS expected (
          clusterID TEXT NOT NULL PRIMARY KEY,
          cluster TEXT NOT NULL,
          nodes TEXT NOT NULL
        ) WITHOUT ROWID;
        CREATE TABLE IF NOT EXISTS copiedLog (
          clusterID TEXT NOT NULL PRIMARY KEY,
          logIndex INTEGER NOT NULL
        ) WITHOUT ROWID;
        CREATE TABLE IF NOT EXISTS deleted (
          clusterID TEXT NOT NULL PRIMARY KEY,
          time INTEGER NOT NULL,
          isCopied INTEGER NOT NULL DEFAULT 0
        ) WITHOUT ROWID;
        CREATE INDEX IF NOT EXISTS logChunkRange ON logChunk (clusterID, firstIndex, lastIndex);
        """

    // MARK: Writing

    /// Checks that the archive's files have not been deleted or replaced since they were opened.
    ///
    /// - Throws: `ArchiveError` with `notFound`.
    func checkFiles() throws { try files?.check() }

    /// Checks that the archive's files have not been deleted or replaced, and that the disk is not full.
    ///
    /// - Throws: `ArchiveError` with `full` or `notFound`.
    func checkCapacity() throws {
        try checkFiles()
        if keepsReserve { try alone { try claimDiskSpace(for: 0) } }
    }

    /// Runs `body` in a write transaction, while holding the lock that excludes writers in other processes.
    ///
    /// - Parameter bytes: an estimate of how many bytes the transaction adds.
    /// - Throws: `ArchiveError` with `full`, and any error from `alone(timeout:_:)`.
    func writeAlone<Value>(adding bytes: Int, _ body: (Database) throws -> Value) throws -> Value {
        try alone {
            if keepsReserve { try claimDiskSpace(for: bytes) }
            return try pool.write(body)
        }
    }

    /// Checks that there is disk space for `bytes` more bytes. If not, truncates SQLite's write-ahead log and checks
    /// again, because a reader may have prevented an earlier checkpoint.
    private func claimDiskSpace(for bytes: Int) throws {
        do { try reserve.claim(for: bytes) } catch let error as ArchiveError where error.code == .full {
            try checkpoint()
            try reserve.claim(for: bytes)
        }
    }

    /// Runs `body`, which writes, under a lock that keeps other processes from writing.
    ///
    /// SQLite 3.7.0 to 3.51.2 can corrupt a database if one process restarts the write-ahead log while another writes.
    /// Without the lock, two archivers, or an archiver and `prune`, could do that.
    func alone<Value>(timeout: Duration = Self.busyTimeout, _ body: () throws -> Value) throws -> Value {
        try checkFiles()
        return try DirectoryLock.hold(Self.directory(of: pool.path), timeout: timeout, body)
    }

    /// Checkpoints and truncates SQLite's write-ahead log, which otherwise stays as large as the largest snapshot.
    ///
    /// Does nothing if another connection is reading or writing, because waiting would also block other writers. A
    /// later call then truncates the log.
    func emptyWriteAheadLog() throws {
        do {
            try alone(timeout: .zero) { try checkpoint() }
        } catch let error as DatabaseError where error.resultCode == .SQLITE_BUSY {
            // Another process is writing, so leave the checkpoint to a later call.
        }
    }

    private func checkpoint() throws {
        try pool.writeWithoutTransaction { db in
            try db.execute(sql: "PRAGMA busy_timeout = 0")
            // Ignore errors. If a reader blocks the checkpoint, a later call repeats it, and the next commit reports
            // any other error.
            _ = try? db.checkpoint(.truncate)
            try db.execute(sql: "PRAGMA busy_timeout = \(Int(Self.busyTimeout / .milliseconds(1)))")
        }
    }

    /// Waits for any write in progress, and closes the archive. All data is then in the main database file, so a copy
    /// of that file is complete. The exception is a long read by another process, which keeps the newest data in
    /// SQLite's write-ahead log.
    package func close() throws {
        if files != nil {
            // Deletions may have released the reserve file, so refill it. If that fails, the next
            // `DiskReserve.claim(for:)` reports the cause.
            defer { try? alone(timeout: .seconds(1)) { try reserve.refill() } }
            // No data is lost if the checkpoint fails: SQLite's write-ahead log is durable, and is read when the
            // archive is next opened.
            _ = try? alone(timeout: .seconds(1)) {
                try pool.barrierWriteWithoutTransaction { db in
                    try db.execute(sql: "PRAGMA busy_timeout = 1000")
                    try db.checkpoint(.truncate)
                }
            }
        }
        try pool.close()
    }
}

import Foundation
import GRDB

/// The archive: an SQLite database with snapshots and stretches of logs, in compressed pieces.
///
/// `docs/internals/archive-format.md` describes it for other programs. Several processes may have it open. A writer waits for
/// another writer for up to the busy timeout, and readers see only committed data.
package struct ArchiveDatabase: Sendable {
    /// What an archive is opened for.
    package enum Purpose: Sendable {
        /// To read it as it is now. Later changes are not seen, so pruning can't take pieces away from the reader. The
        /// write-ahead log grows by those changes until the reader closes the archive.
        case reading
        /// To change it.
        case changing
        /// To add to it. It is created if it does not exist.
        case archiving
    }

    /// "FLTA" in the database's header.
    static let applicationID = 0x464c_5441
    static let busyTimeout = Duration.seconds(60)
    let pool: DatabasePool
    let threads = ArchiveThreads()
    let reserve: DiskReserve
    private let keepsReserve: Bool
    private let view: DatabaseSnapshot?
    /// `nil` if the archive is open for reading only.
    private let files: OpenFiles?
    /// The connection for all reads.
    var reader: any DatabaseReader { view ?? pool }

    /// Opens the archive in a file.
    ///
    /// - Parameters:
    ///   - keepsReserve: whether to refuse additions that would leave no disk space for a removal.
    ///   - freeBytes: the room on the disk; `nil` to ask the file system.
    /// - Throws: `ArchiveError` with `notFound` or `notAnArchive`, or SQLite's error if it can't open the file.
    package init(
        path: String, for purpose: Purpose, keepsReserve: Bool = false, freeBytes: (@Sendable () -> Int)? = nil
    ) throws {
        let reserve = DiskReserve(beside: path, freeBytes: freeBytes)
        self.reserve = reserve
        self.keepsReserve = keepsReserve
        if purpose == .reading {
            pool = try Self.openWithoutWriting(path)
            (view, files) = (try pool.makeSnapshot(), nil)
        } else {
            // The migrator can't cope with another process that creates the same tables at the same time.
            pool = try DirectoryLock.hold(Self.directory(of: path)) {
                // SQLite needs room to open a database.
                try reserve.releaseIfShort()
                // If the refill fails, the next `claim` reports why.
                defer { try? reserve.refill() }
                return try Self.openForWriting(path, creating: purpose == .archiving)
            }
            (view, files) = (nil, OpenFiles(of: path))
        }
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
            // Without it, syncs on macOS leave the data in the drive's cache. Other systems ignore it.
            try db.execute(sql: "PRAGMA fullfsync = ON")
            // Lets pruned space return to the file system in steps. It takes effect only in an empty database.
            try db.execute(sql: "PRAGMA auto_vacuum = INCREMENTAL")
            // Some builds of SQLite overwrite all that is deleted. That takes as much room as the data has.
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
        let pool = try DatabasePool(path: path, configuration: configuration)
        // Every commit must be on disk when it returns. A new pool sets a weaker level.
        try pool.writeWithoutTransaction { db in try db.execute(sql: "PRAGMA synchronous = FULL") }
        try migrator.migrate(pool)
        if creating { try pool.write { try $0.execute(sql: additions) } }
        return pool
    }

    /// Opens an archive for reading, even if nothing can be written: on a read-only mount, or on a full disk.
    private static func openWithoutWriting(_ path: String) throws -> DatabasePool {
        do { return try openForReading(path) } catch let error as DatabaseError
            where [.SQLITE_READONLY, .SQLITE_CANTOPEN, .SQLITE_IOERR, .SQLITE_FULL].contains(error.resultCode)
        {
            // SQLite could not create its files beside the database. It needs none if the database file holds all data
            // and does not change.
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

    /// - Parameter uri: what SQLite gets in place of the path.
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
        // The migrator creates its own table first, and the process may have been killed right after that.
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

    /// The tables and the index that releases 0.3 and 0.4 added. They are not a migration, so earlier releases can still
    /// read and write the archive.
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

    /// Makes sure that the archive's path still leads to the file that is open.
    ///
    /// - Throws: `ArchiveError` with `notFound`.
    func checkFiles() throws { try files?.check() }

    /// Checks that the archive's file is still in place and that the disk has room.
    ///
    /// - Throws: `ArchiveError` with `full` or `notFound`.
    func checkCapacity() throws {
        try checkFiles()
        if keepsReserve { try alone { try claimDiskSpace(for: 0) } }
    }

    /// Writes in a transaction, while no other process does.
    ///
    /// - Parameter bytes: about how much it adds.
    /// - Throws: `ArchiveError` with `full`, and what `alone` throws.
    func writeAlone<Value>(adding bytes: Int, _ body: (Database) throws -> Value) throws -> Value {
        try alone {
            if keepsReserve { try claimDiskSpace(for: bytes) }
            return try pool.write(body)
        }
    }

    /// A reader may have kept the write-ahead log from being emptied. The disk is not full while that would make room.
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
    func alone<Value>(patience: Duration = Self.busyTimeout, _ body: () throws -> Value) throws -> Value {
        try checkFiles()
        return try DirectoryLock.hold(Self.directory(of: pool.path), patience: patience, body)
    }

    /// Empties the write-ahead log, which otherwise stays as large as the largest snapshot.
    ///
    /// That is impossible during another's read or write. This does not wait for it, because writers would have to wait
    /// too. A later call empties the log.
    func emptyWriteAheadLog() throws {
        do {
            try alone(patience: .zero) { try checkpoint() }
        } catch let error as DatabaseError where error.resultCode == .SQLITE_BUSY {
            // Another process writes.
        }
    }

    private func checkpoint() throws {
        try pool.writeWithoutTransaction { db in
            try db.execute(sql: "PRAGMA busy_timeout = 0")
            // If a reader prevents this, a later call does it. The next commit reports any other error.
            _ = try? db.checkpoint(.truncate)
            try db.execute(sql: "PRAGMA busy_timeout = \(Int(Self.busyTimeout / .milliseconds(1)))")
        }
    }

    /// Closes the files, after any write in progress has ended. All data is then in the database file, so a copy of
    /// that file is complete. The exception is a long read by another process: then the newest data stays in the
    /// write-ahead log.
    package func close() throws {
        if !pool.configuration.readonly {
            // Removals may have used the reserve. If the refill fails, the next `claim` reports why.
            defer { try? alone(patience: .seconds(1)) { try reserve.refill() } }
            // Nothing is lost if this fails: the write-ahead log is durable, and is read at the next opening.
            _ = try? alone(patience: .seconds(1)) {
                try pool.barrierWriteWithoutTransaction { db in
                    try db.execute(sql: "PRAGMA busy_timeout = 1000")
                    try db.checkpoint(.truncate)
                }
            }
        }
        try pool.close()
    }
}

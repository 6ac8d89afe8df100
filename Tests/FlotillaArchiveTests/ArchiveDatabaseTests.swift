import FlotillaStorage
import FlotillaWire
import Foundation
import GRDB
import NIOCore
import Synchronization
import TestSupport
import Testing

@testable import FlotillaArchive

@Suite(.realTime) struct ArchiveDatabaseTests {
    @Test func `the reserve file is created next to the target of a symbolic link`() throws {
        let shelf = try Shelf()
        let (link, target) = (shelf.path + ".link", shelf.path + ".target")
        try FileManager.default.createSymbolicLink(atPath: link, withDestinationPath: target)
        let database = try ArchiveDatabase(path: link, for: .archiving, keepsReserve: true)
        try database.checkCapacity()
        try database.close()
        #expect([link, target].map { DiskReserve.size(of: $0 + ".reserve") } == [0, DiskReserve.bytes])
    }

    @Test func `a write-ahead log that grew during a read is truncated before the disk counts as full`() throws {
        let shelf = try Shelf()
        let files = [shelf.path, shelf.path + "-wal"]
        let database = try ArchiveDatabase(path: shelf.path, for: .archiving, keepsReserve: true) {
            (9 << 19) - files.map(DiskReserve.size).reduce(0, +)
        }
        func addMebibyte(as table: String) throws {
            try database.writeAlone(adding: 1 << 20) {
                try $0.execute(sql: "CREATE TABLE \(table) AS SELECT zeroblob(1048576)")
            }
            try database.emptyWriteAheadLog()
        }
        try shelf.database.pool.read { reader in
            _ = try reader.tableExists("snapshot")
            try addMebibyte(as: "a")
        }
        #expect(DiskReserve.size(of: files[1]) > 1 << 20)
        try addMebibyte(as: "b")
        let refusal = #expect(throws: ArchiveError.self) { try addMebibyte(as: "c") }
        #expect(refusal?.code == .full)
    }

    @Test func `a snapshot is stored only once and is read back unchanged`() async throws {
        let shelf = try Shelf()
        let number = try #require(try shelf.add(10))
        #expect(try shelf.add(10) == nil, "somebody else was faster")
        #expect(try shelf.database.snapshots().count == 1)
        let snapshot = try shelf.database.snapshot(number)
        var kinds: [ChunkKind] = []
        let read = try await ArchiveReader(database: shelf.database, snapshot: snapshot).read { kind, _, _ in
            kinds.append(kind)
        }
        #expect(kinds == [.file, .file, .entries])
        #expect(try read.metadata == Shelf.metadata(10))
        #expect(read.state.bytes == 5 && read.state.live.count == 2)
        #expect(try shelf.database.end(of: Shelf.cluster).snapshot == AppliedEntry(index: 10, term: 3))
        #expect(throws: ArchiveError.self) { try shelf.database.snapshot(99) }
    }

    @Test func `pruning removes old snapshots and logs but keeps each cluster's newest snapshot`() throws {
        let shelf = try Shelf()
        let other = ClusterID(high: 8, low: 8)
        for index in [10, 20, 30, 40] as [LogIndex] { try shelf.add(index, archivedAt: Int64(index.rawValue)) }
        try shelf.add(5, of: other, archivedAt: 1)
        try shelf.addLog(11...19)
        try shelf.addLog(20...25)
        try shelf.addLog(26...45)
        try shelf.addLog(6...9, of: other)
        let predicted = try shelf.database.superfluous(by: Retention(count: 3))
        var pruned = try shelf.database.prune(Retention(count: 3))
        #expect(pruned == predicted)
        #expect(pruned.snapshots == 1 && pruned.logs == 1)
        #expect(try shelf.database.snapshots().map(\.logIndex) == [20, 30, 40, 5])
        pruned = try shelf.database.prune(Retention(count: 3, archivedBefore: 35))
        #expect(pruned == (1, 1), "the state at 35 takes the snapshot before")
        pruned = try shelf.database.prune(Retention(count: 3, archivedBefore: 40))
        #expect(pruned.snapshots == 1 && pruned.logs == 0)
        #expect(try shelf.database.snapshots().map(\.logIndex) == [40, 5])
        #expect(try shelf.logs().map(\.firstIndex) == [26, 6])
        pruned = try shelf.database.prune(Retention(count: 1, archivedBefore: .max))
        #expect(pruned.snapshots == 0 && pruned.logs == 0)
    }

    @Test func `pruning thins out frequent snapshots but keeps the snapshot after a gap in the log`() throws {
        let shelf = try Shelf()
        for index in 1...9 as ClosedRange<UInt64> { try shelf.add(LogIndex(index * 10), archivedAt: Int64(index)) }
        try shelf.add(15, of: ClusterID(high: 8, low: 8))
        try shelf.add(16, of: ClusterID(high: 8, low: 8))
        try shelf.addLog(11...35)
        try shelf.addLog(36...40)
        // Leave a gap in the archived log: entries 41 to 50 are missing.
        try shelf.addLog(51...95)
        let retention = Retention(count: 10, spacing: 1_000)
        #expect(try shelf.database.prune(retention, of: Shelf.cluster) == (6, 0))
        #expect(try shelf.database.snapshots().map(\.logIndex) == [10, 50, 90, 15, 16], "the other was not asked for")
        #expect(try shelf.database.prune(Retention(count: 1)) == (3, 2))
        #expect(try shelf.database.snapshots().map(\.logIndex) == [90, 16])
    }

    @Test func `pruning returns the freed pages to the file system`() throws {
        let shelf = try Shelf()
        let mode = try shelf.database.pool.read { try Int.fetchOne($0, sql: "PRAGMA auto_vacuum") }
        #expect(mode == 2, "incremental")
        for index in 1...60 as ClosedRange<UInt64> { try shelf.add(LogIndex(index + 10)) }
        func pages() throws -> Int {
            try shelf.database.pool.read { try Int.fetchOne($0, sql: "PRAGMA page_count") ?? 0 }
        }
        let before = try pages()
        try shelf.database.prune(Retention(count: 1))
        let after = try pages()
        #expect(after < before)
    }

    @Test func `a log chunk that overlaps archived entries is not added`() throws {
        let shelf = try Shelf()
        #expect(try shelf.addLog(5...9))
        #expect(try !shelf.addLog(9...12), "somebody else has entry 9 in already")
        #expect(try !shelf.addLog(5...9))
        #expect(try shelf.addLog(10...12))
        #expect(try shelf.database.lastEntry(of: Shelf.cluster) == 12)
        #expect(try shelf.database.lastEntry(of: ClusterID(high: 1, low: 1)) == .zero)
        let logs = try shelf.logs()
        #expect(logs.map(\.firstIndex) == [5, 10] && logs.map(\.lastTime) == [9_000_000_000, 12_000_000_000])
        let entries = try shelf.database.entries(of: logs[1])
        #expect(try EntryRange.verify(entries, "")?.last == 12)
    }

    @Test func `log archiving resumes after the last archived entry, not after the newest snapshot`() throws {
        let shelf = try Shelf()
        #expect(try shelf.database.logEnd(of: Shelf.cluster) == nil, "without a snapshot it is of no use")
        try shelf.add(10)
        try shelf.add(50)
        try shelf.add(90)
        #expect(try shelf.database.logEnd(of: Shelf.cluster) == 10)
        try shelf.addLog(11...30)
        #expect(try shelf.database.logEnd(of: Shelf.cluster) == 30)
        #expect(try shelf.database.firstSnapshot(of: Shelf.cluster, from: 30) == 50)
        #expect(try shelf.database.firstSnapshot(of: Shelf.cluster, from: 90) == 90)
        #expect(try shelf.database.firstSnapshot(of: Shelf.cluster, from: 91) == nil)
        try shelf.database.prune(Retention(count: 1))
        #expect(try shelf.database.logEnd(of: Shelf.cluster) == 90)
    }

    @Test func `opening an archive rolls back the transaction of a killed writer`() throws {
        let shelf = try Shelf()
        func path(_ name: String) -> String { shelf.directory.appending(path: name).path(percentEncoded: false) }
        let writer = try DatabaseQueue(path: path("begun.db"))
        try writer.write { try $0.execute(sql: "CREATE TABLE grdb_migrations (identifier TEXT NOT NULL PRIMARY KEY)") }
        try writer.writeWithoutTransaction { db in
            // Use a tiny page cache, so that uncommitted changes spill into the database file.
            try db.execute(sql: "PRAGMA cache_size = 1; BEGIN; CREATE TABLE mine (x)")
            for _ in 0..<50 { try db.execute(sql: "INSERT INTO mine VALUES (randomblob(20000))") }
            for ending in ["", "-journal"] {
                try FileManager.default.copyItem(atPath: path("begun.db") + ending, toPath: path("left.db") + ending)
            }
            try db.execute(sql: "ROLLBACK")
        }
        #expect(try ArchiveDatabase(path: path("left.db"), for: .archiving).snapshots().isEmpty)
    }

    @Test func `after closing, the main file has all data even if a reader delayed a checkpoint`() throws {
        let shelf = try Shelf()
        func path(_ name: String) -> String { shelf.directory.appending(path: name).path(percentEncoded: false) }
        // Simulate another program that reads the archive. Data added during its read stays in SQLite's write-ahead
        // log.
        let other = try DatabaseQueue(path: path("archive.db"))
        try other.inDatabase { db in
            try db.execute(sql: "BEGIN; SELECT count(*) FROM snapshot")
            try shelf.add(10)
            try db.execute(sql: "COMMIT")
        }
        try shelf.database.close()
        try FileManager.default.copyItem(atPath: path("archive.db"), toPath: path("copy.db"))
        #expect(try ArchiveDatabase(path: path("copy.db"), for: .reading).snapshots().map(\.logIndex) == [10])
        try other.close()
    }

    @Test func `opening a missing, foreign or newer database as an archive fails`() throws {
        let shelf = try Shelf()
        func code(_ name: String, _ purpose: ArchiveDatabase.Purpose = .reading) -> ArchiveError.Code? {
            do {
                _ = try ArchiveDatabase(
                    path: shelf.directory.appending(path: name).path(percentEncoded: false), for: purpose)
                return nil
            } catch { return (error as? ArchiveError)?.code }
        }
        #expect(code("missing.db") == .notFound)
        #expect(code("missing.db", .changing) == .notFound)
        try Data(repeating: 7, count: 10_000).write(to: shelf.directory.appending(path: "noise.db"))
        #expect(code("noise.db", .archiving) == .notAnArchive)
        let other = try DatabaseQueue(path: shelf.directory.appending(path: "other.db").path(percentEncoded: false))
        try other.write { try $0.execute(sql: "CREATE TABLE mine (x)") }
        try other.close()
        #expect(code("other.db", .archiving) == .notAnArchive)
        try shelf.database.pool.write { db in
            try db.execute(sql: "INSERT INTO grdb_migrations (identifier) VALUES ('of a later program')")
        }
        #expect(code("archive.db") == .notAnArchive)
        #expect(code("archive.db", .archiving) == .notAnArchive)
    }

    @Test func `a half-created archive is completed only when it is opened for archiving`() throws {
        let shelf = try Shelf()
        let path = shelf.directory.appending(path: "unfinished.db").path(percentEncoded: false)
        let unfinished = try DatabaseQueue(path: path)
        try unfinished.write {
            try $0.execute(sql: "CREATE TABLE grdb_migrations (identifier TEXT NOT NULL PRIMARY KEY)")
        }
        try unfinished.close()
        let before = try Data(contentsOf: URL(filePath: path))
        for purpose in [ArchiveDatabase.Purpose.reading, .changing] {
            #expect { try ArchiveDatabase(path: path, for: purpose) } throws: {
                ($0 as? ArchiveError)?.code == .notFound && "\($0)".contains("yet")
            }
        }
        #expect(try Data(contentsOf: URL(filePath: path)) == before)
        #expect(try ArchiveDatabase(path: path, for: .archiving).snapshots().isEmpty)
        #expect(try ArchiveDatabase(path: path, for: .reading).snapshots().isEmpty)
    }

    @Test func `several threads can create the same archive concurrently`() throws {
        let shelf = try Shelf()
        let failures = Mutex<[String]>([])
        for round in 0..<5 {
            let path = shelf.directory.appending(path: "new-\(round).db").path(percentEncoded: false)
            DispatchQueue.concurrentPerform(iterations: 4) { _ in
                do { _ = try ArchiveDatabase(path: path, for: .archiving).snapshots() } catch {
                    failures.withLock { $0.append("\(error)") }
                }
            }
        }
        #expect(failures.withLock { $0 } == [])
    }

    @Test func `the directory lock admits only one writer at a time`() throws {
        let shelf = try Shelf()
        let other = try ArchiveDatabase(path: shelf.path, for: .archiving)
        try shelf.database.alone {
            #expect(throws: DatabaseError.self) { try other.alone(timeout: .milliseconds(10)) {} }
            try other.emptyWriteAheadLog()
        }
        try other.alone(timeout: .zero) {}
        #expect(try other.prune(Retention(count: 1, archivedBefore: nil)) == (0, 0))
    }

    @Test func `a reader still sees data that is pruned while the archive is open`() async throws {
        let shelf = try Shelf()
        try shelf.add(10)
        try shelf.add(20)
        try shelf.addLog(11...15)
        let view = try ArchiveDatabase(path: shelf.path, for: .reading)
        try shelf.database.prune(Retention(count: 1))
        #expect(try shelf.database.snapshots().count == 1)
        let findings = try await Verification(database: view).run()
        #expect(findings.problems.isEmpty && findings.snapshots == 2 && findings.logs == 1)
        let plan = try RestorePlan(view, snapshot: 1, of: nil, to: .index(15))
        #expect(try await ArchiveReader(database: view, snapshot: plan.snapshot).read().metadata.index == 10)
        #expect(try plan.logs.map { try view.entries(of: $0).readableBytes > 0 } == [true])
        #expect(throws: DatabaseError.self, "it changes nothing") { try view.prune(Retention(count: 1)) }
    }

    @Test func `an open reader does not block writers`() throws {
        let shelf = try Shelf()
        try shelf.add(10)
        func logBytes() throws -> Int { try Data(contentsOf: URL(filePath: shelf.path + "-wal")).count }
        do {
            let view = try ArchiveDatabase(path: shelf.path, for: .reading)
            let began = ContinuousClock.now
            for index in 20...24 as ClosedRange<UInt64> { try shelf.add(LogIndex(index)) }
            #expect(ContinuousClock.now - began < .seconds(50), "a minute for each, if it waited")
            #expect(try logBytes() > 0)
            #expect(try view.snapshots().count == 1)
        }
        try shelf.add(30)
        #expect(try logBytes() == 0, "the next that nobody is in the way of empties the log")
    }

    @Test func `chunks are read back from the spool file, which has no name`() throws {
        let shelf = try Shelf()
        let spool = try ChunkSpool(directory: shelf.directory.path(percentEncoded: false))
        for text in ["one", "two", ""] { try spool.append(Chunk(.file, .init(string: text), level: 6)) }
        #expect(spool.count == 3)
        #expect(try spool[1].bytes("") == .init(string: "two"))
        #expect(try spool[2].bytes("").readableBytes == 0)
        let names = try FileManager.default.contentsOfDirectory(atPath: shelf.directory.path(percentEncoded: false))
        #expect(names.allSatisfy { $0.hasPrefix("archive.db") }, "it has no name")
        #expect(throws: (any Error).self) { try ChunkSpool(directory: "/there/is/no/such/directory") }
    }

    @Test func `each of many concurrently appended log chunks is added or skipped individually`() async throws {
        let shelf = try Shelf()
        let database = shelf.database
        let entries = Shelf.entries([(5, .command, ByteBuffer())])
        let stretch = try #require(try EntryRange.verify(entries, ""))
        let (name, chunk) = (try ClusterName("kv"), try Chunk(.entries, entries, level: 1))
        let added = try await withThrowingTaskGroup(of: Bool.self) { group in
            for number in 0..<100 as Range<UInt64> {
                let log = NewLog(
                    cluster: ClusterID(high: 1, low: number / 2), name: name, stretch: stretch, chunk: chunk)
                group.addTask { try await database.append(log) }
            }
            return try await group.reduce(0) { $0 + ($1 ? 1 : 0) }
        }
        #expect(try added == 50 && shelf.logs().count == 50)
    }

    @Test func `the schema version is unchanged and archives without the newer tables work`() async throws {
        let shelf = try Shelf()
        try shelf.add(10)
        try shelf.addLog(11...20)
        let versions = try await shelf.database.pool.write { db in
            try db.execute(sql: "DROP TABLE coverage; DROP TABLE copied; DROP INDEX logChunkRange")
            return try String.fetchAll(db, sql: "SELECT identifier FROM grdb_migrations")
        }
        #expect(versions == ["1"], "earlier releases refuse any other")
        let old = try ArchiveDatabase(path: shelf.path, for: .reading)
        #expect(try old.reaches(of: old.snapshots()).map(\.index) == [20])
        #expect(try RestorePlan(old, snapshot: nil, of: "kv", to: .time(15_000_000_000)).logs.count == 1)
        #expect(try ArchiveDatabase(path: shelf.path, for: .changing).remove(identity: "\(Shelf.cluster)") == (1, 1))
        #expect(try ArchiveDatabase(path: shelf.path, for: .archiving).copyStates().isEmpty)
    }

    @Test func `a restore from each snapshot can reach the end of the log or the next gap`() throws {
        let shelf = try Shelf()
        for index in [10, 20, 25, 30, 40, 60] as [LogIndex] { try shelf.add(index) }
        for range in [11...15, 16...25, 41...45, 46...50] as [ClosedRange<UInt64>] { try shelf.addLog(range) }
        let reaches = try shelf.database.reaches(of: shelf.database.snapshots())
        #expect(reaches.map(\.index) == [25, 25, 25, 30, 50, 60])
        #expect(reaches.allSatisfy { $0.time == $0.index * 1_000_000_000 && $0.term == 3 })
    }
}

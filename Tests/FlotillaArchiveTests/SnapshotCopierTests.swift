import FlotillaClient
import FlotillaWire
import Foundation
import GRDB
import TestSupport
import Testing

@testable import FlotillaArchive

/// Tests off-site copies of snapshots, which the copy command uploads.
@Suite(.timeLimit(.minutes(1)), .realTime) struct SnapshotCopierTests {
    private let shelf: Shelf
    private let counters = ArchiverCounters()
    /// The directory in which the test's copy commands run and store their output.
    private let away: URL

    init() throws {
        shelf = try Shelf()
        away = shelf.directory.appending(path: "away")
        try FileManager.default.createDirectory(at: away, withIntermediateDirectories: true)
    }

    private func copier(_ command: String) throws -> SnapshotCopier {
        SnapshotCopier(
            "cd '\(away.path(percentEncoded: false))' && " + command, of: shelf.database, at: shelf.path,
            counters: counters, newSnapshots: Signal(), logger: .silent)
    }

    /// The lines that the copy commands have appended to the file `told`.
    private var told: [String] {
        let text = (try? String(contentsOf: away.appending(path: "told"), encoding: .utf8)) ?? ""
        return text.split(separator: "\n").map(String.init)
    }

    /// Returns the files that remain in the staging directory for copies.
    private func leftovers() throws -> [String] {
        try FileManager.default.contentsOfDirectory(atPath: shelf.path + ".copies")
    }

    @Test func `a snapshot copy is itself a readable archive`() async throws {
        try shelf.add(10)
        try shelf.add(20)
        let copier = try copier(#"cp "$FLOTILLA_COPY_FILE" copy && echo "$FLOTILLA_COPY_NAME" >>told"#)
        try await copier.copyNewest()
        #expect(told == ["kv/19700101T000020Z-20.sqlite"])
        let copy = try ArchiveDatabase(path: away.appending(path: "copy").path(percentEncoded: false), for: .reading)
        defer { try? copy.close() }
        #expect(try copy.snapshots() == shelf.database.snapshots().filter { $0.logIndex == 20 })
        let findings = try await Verification(database: copy).run()
        #expect(findings.snapshots == 1 && findings.problems.isEmpty)
        let header = try Data(contentsOf: away.appending(path: "copy"))[18...19]
        #expect(Array(header) == [1, 1], "it has no write-ahead log, so any program reads it in a read-only directory")
        #expect(counters.now.copies == 1)
        #expect(try leftovers().isEmpty)
    }

    @Test func `each new snapshot is copied immediately and only once`() async throws {
        try shelf.add(10)
        try shelf.add(5, of: ClusterID(high: 8, low: 8), named: "other")
        let copier = try copier(#"echo "$FLOTILLA_COPY_CLUSTER" >>told"#)
        for _ in 0..<2 { try await copier.copyNewest() }
        #expect(told == ["kv", "other"])
        try shelf.add(20)
        try await copier.copyNewest()
        #expect(told == ["kv", "other", "kv"] && counters.now.copyWaitsSince == nil)
    }

    @Test func `after a restart, a running cluster is copied again but a deleted cluster is not`() async throws {
        try shelf.add(10)
        try shelf.add(5, of: ClusterID(high: 8, low: 8), named: "deleted")
        let running = FollowedCluster(try .sample([.sample(1, at: 10)]), archived: ArchivedEnd())
        counters.update { $0.clusters = [running] }
        for _ in 0..<2 { try await copier(#"echo "$FLOTILLA_COPY_CLUSTER" >>told"#).copyNewest() }
        #expect(told == ["kv", "deleted", "kv"])
    }

    @Test func `a new snapshot that another archiver has copied is not copied again`() async throws {
        try shelf.add(10)
        let running = FollowedCluster(try .sample([.sample(1, at: 10)]), archived: ArchivedEnd())
        counters.update { $0.clusters = [running] }
        let copiers = [try copier("echo one >>told"), try copier("echo other >>told")]
        for copier in copiers { try await copier.copyNewest() }
        try shelf.add(20)
        for copier in copiers { try await copier.copyNewest() }
        #expect(told == ["one", "other", "one"])
    }

    @Test func `the wait for a copy is measured from when the snapshot was archived`() async throws {
        try shelf.add(10, archivedAt: 5_000)
        try shelf.add(20, archivedAt: 9_000)
        await #expect(throws: CopyError.self) { try await copier("false").copyNewest() }
        #expect(counters.now.copyWaitsSince?.timeIntervalSince1970 == 5)
    }

    @Test func `copies of clusters with the same name have different file names`() async throws {
        let clusters = [Shelf.cluster, ClusterID(high: 8, low: 8)]
        for cluster in clusters { try shelf.add(10, of: cluster) }
        try await copier(#"echo "$FLOTILLA_COPY_NAME $FLOTILLA_COPY_CLUSTER_ID" >>told"#).copyNewest()
        #expect(told == clusters.map { "kv/19700101T000010Z-10-\($0).sqlite \($0)" })
    }

    @Test func `a failed copy is retried after the copies of other clusters`() async throws {
        try shelf.add(10)
        try shelf.add(5, of: ClusterID(high: 8, low: 8), named: "other")
        let copier = try copier(#"echo "$FLOTILLA_COPY_CLUSTER" >>told; [ "$FLOTILLA_COPY_CLUSTER" = other ]"#)
        for _ in 0..<2 {
            await #expect(throws: CopyError.self) { try await copier.copyNewest() }
            #expect(try leftovers().isEmpty)
        }
        #expect(told.count(where: { $0 == "other" }) == 1 && told.count(where: { $0 == "kv" }) == 2)
        #expect(counters.now.copies == 1 && counters.now.copyWaitsSince != nil)
    }

    @Test func `a corrupted snapshot is not copied`() async throws {
        try shelf.add(10)
        try await shelf.database.pool.write {
            try $0.execute(sql: "UPDATE snapshotChunk SET checksum = 1 WHERE number = 2")
        }
        let copier = try copier("echo >>told")
        await #expect(throws: ArchiveError.self) { try await copier.copyNewest() }
        #expect(told.isEmpty)
    }

    @Test func `only one of two archivers that share an archive makes copies`() async throws {
        try shelf.add(10)
        let copier = try copier("echo copied >>told")
        do {
            let other = try #require(try CopyDirectory(beside: shelf.path))
            try await copier.copyNewest()
            #expect(told.isEmpty)
            withExtendedLifetime(other) {}
        }
        try await copier.copyNewest()
        #expect(told == ["copied"])
    }
}

import FlotillaClient
import FlotillaWire
import Foundation
import NIOCore
import TestSupport
import Testing

@testable import FlotillaArchive

/// Tests off-site copies of snapshots, logs and deletions, and restores from a directory of such copies.
@Suite(.timeLimit(.minutes(1)), .realTime) struct CopyFolderTests {
    private let shelf: Shelf
    private let away: String
    private let copier: SnapshotCopier
    private let counters = ArchiverCounters()

    init() throws {
        shelf = try Shelf()
        away = shelf.directory.appending(path: "away").path(percentEncoded: false)
        copier = Self.copier(of: shelf, to: away, counters)
    }

    private static func copier(of shelf: Shelf, to folder: String, _ counters: ArchiverCounters) -> SnapshotCopier {
        SnapshotCopier(
            #"mkdir -p "\#(folder)/$FLOTILLA_COPY_CLUSTER" && cp "$FLOTILLA_COPY_FILE" "\#(folder)/$FLOTILLA_COPY_NAME""#,
            of: shelf.database, at: shelf.path, logInterval: .seconds(300), counters: counters,
            newSnapshots: Signal(), logger: .silent)
    }

    private func files() throws -> [String] {
        try FileManager.default.subpathsOfDirectory(atPath: away).filter { $0.hasSuffix(".sqlite") }.sorted()
    }

    /// Archives each range as a log chunk, and after each chunk runs the copier as if the copy interval had passed.
    private func copyLogs(_ ranges: ClosedRange<UInt64>...) async throws {
        for range in ranges {
            try shelf.addLog(range)
            try await copier.copyNewest(now: .now + 300)
        }
    }

    /// Returns the index of the last entry that a restore from the copies reaches.
    private func restored(to target: RestoreTarget = .latest) async throws -> LogIndex {
        let folder = try CopyFolder(at: away)
        let source = ArchivedSource(
            database: folder, plan: try RestorePlan(folder, snapshot: nil, of: "kv", to: target))
        var rewriter = try await VerifiedSource(source).rewriter
        try await source.readLog { try rewriter.rewrite($0).readableBytes >= 0 }
        return rewriter.last.index
    }

    @Test func `only the new log entries of a large cluster are copied, once per interval`() async throws {
        try shelf.add(10, isLarge: true)
        try shelf.addLog(9...12)
        for _ in 0..<2 { try await copier.copyNewest() }
        #expect(try files() == ["kv/19700101T000010Z-10.sqlite"] && counters.now.copyWaitsSince == nil)
        try await copyLogs(13...14, 15...20)
        try await copier.copyNewest(now: .now + 3_000)
        #expect(try files().dropFirst() == ["kv@log/19700101T000014Z-14.sqlite", "kv@log/19700101T000020Z-20.sqlite"])
        let last = try ArchiveDatabase(path: "\(away)/\(files()[2])", for: .reading)
        let findings = try await Verification(database: last).run()
        #expect(findings.snapshots == 0 && findings.logs == 1 && findings.problems.isEmpty && findings.notes.isEmpty)
        #expect(try await restored() == 20 && counters.now.copies == 3)
        #expect(try await restored(to: .time(16_500_000_000)) == 16)
        #expect(try await restored(to: .time(99_000_000_000)) == 20)
    }

    @Test func `the log of a small cluster is not copied`() async throws {
        try shelf.add(10)
        try await copyLogs(11...12, 13...14)
        #expect(try files().count == 1)
    }

    @Test func `after a restart the snapshot and log are copied again, and overlaps are harmless`() async throws {
        try shelf.add(10, isLarge: true)
        try await copyLogs(11...12, 13...14, 15...16)
        try shelf.addLog(17...18)
        let running = FollowedCluster(try .sample([.sample(1, at: 18)]), archived: ArchivedEnd())
        counters.update { $0.clusters = [running] }
        let next = Self.copier(of: shelf, to: away + "/new", counters)
        for _ in 0..<2 { try await next.copyNewest(now: .now + 300) }
        let new = try CopyFolder(at: away + "/new")
        #expect(new.snapshots(of: "kv").count == 1 && new.logs(of: "\(Shelf.cluster)", after: nil).count == 4)
        #expect(try await restored() == 18)
    }

    @Test func `a restore fails if a log copy is missing`() async throws {
        try shelf.add(10, isLarge: true)
        try await copyLogs(11...12, 13...14, 15...16)
        try FileManager.default.removeItem(atPath: "\(away)/\(files()[1])")
        let error = await #expect(throws: ArchiveError.self) { try await restored() }
        #expect(error?.description.hasPrefix("entries after 10 up to 15 of kv") == true)
        try FileManager.default.removeItem(atPath: away + "/kv")
        #expect(try CopyFolder(at: away).namesWithoutSnapshot() == ["kv"])
    }

    @Test func `the copy of a deletion also contains the cluster's last snapshot and log`() async throws {
        try shelf.add(10)
        try await copyLogs(11...12)
        try shelf.database.noteDeletion(of: ["\(Shelf.cluster)"], at: 13_000_000_000)
        for _ in 0..<2 { try await copier.copyNewest() }
        #expect(try files().last == "kv/19700101T000012Z-12-deleted.sqlite" && counters.now.copies == 2)
        try FileManager.default.removeItem(atPath: "\(away)/\(files()[0])")
        #expect(try CopyFolder(at: away).recordedDeletion(of: "\(Shelf.cluster)") == 13_000_000_000)
        #expect(try await restored() == 12)
    }

    @Test func `an unreadable copy fails the restore, while unrelated files are only listed`() async throws {
        try shelf.add(10)
        try await copier.copyNewest()
        try Data("a note".utf8).write(to: URL(filePath: away + "/README"))
        #expect(try CopyFolder(at: away).foreignFiles == [away + "/README"])
        try Data().write(to: URL(filePath: away + "/kv/newer.sqlite"))
        let error = #expect(throws: ArchiveError.self) { try CopyFolder(at: away) }
        #expect(error?.description.contains("kv/newer.sqlite") == true)
    }
}

import FlotillaServing
import FlotillaWire
import Foundation
import NIOCore
import TestSupport
import Testing

@testable import FlotillaArchive

/// How far back the archive reaches with the default retention.
@Suite(.realTime) struct RestoreWindowTests {
    private func retention(at minute: Int64, keep: Int? = nil, days: Double? = nil) -> Retention {
        Retention(
            count: keep, interval: .seconds(300), days: days, now: Date(timeIntervalSince1970: Double(minute) * 60))
    }

    /// The ages in minutes of the snapshots that remain after two days with a snapshot every five minutes.
    private func ages(keep: Int? = nil, days: Double? = nil, gapAt gap: Int64? = nil) -> [Int64] {
        var stored: [Retention.Candidate] = []
        for minute in stride(from: Int64(0), through: 2_900, by: 5) {
            stored.append(.init(id: minute, archivedAt: minute * 60_000, beginsLog: 2_900 - minute == gap))
            let gone = retention(at: minute, keep: keep, days: days).superfluous(among: stored)
            stored.removeAll { gone.contains($0.id) }
        }
        return stored.map { 2_900 - $0.id }
    }

    @Test func `a busy cluster keeps a day of history: ten recent snapshots, and hourly snapshots before those`() {
        #expect(ages() == Array(stride(from: 1_460, through: 80, by: -60)) + stride(from: 45, through: 0, by: -5))
        #expect(ages(gapAt: 605).contains(605))
    }

    @Test func `keep-days alone keeps that many days`() {
        #expect(ages(days: 1.5).first == 2_180)
        #expect(ages(days: 30).first == 2_900)
    }

    @Test func `keep and keep-days limit the restore window`() {
        #expect(ages(keep: 10).first == 45)
        #expect(ages(days: 0.25).first == 380)
        #expect(ages(days: 0) == [0])
    }

    @Test func `the size limit removes the oldest history, but not the last ten snapshots`() async throws {
        let shelf = try Shelf()
        for hour in 1...UInt64(20) {
            try shelf.add(LogIndex(hour), archivedAt: Int64(hour) * 3_600_000)
            var noise = ByteBuffer()
            for number in 0..<8_000 { noise.writeInteger(number.hashValue) }
            try shelf.addLog(Shelf.entries([(LogIndex(hour + 1), .command, noise)]))
        }
        func oldest(free: Int, keep: Int? = nil) async throws -> Int64 {
            let database = try ArchiveDatabase(path: shelf.path, for: .changing, freeBytes: { free })
            try await SizeLimit(database: database, logger: .silent).enforce(on: retention(at: 1_200, keep: keep))
            return try #require(try database.snapshots().first).logIndex
        }
        let used = try shelf.database.size().bytes
        #expect(try await oldest(free: used) == 1)
        #expect(try await oldest(free: 0, keep: 20) == 1)
        #expect(try await oldest(free: used - 320_000) == 4)
        #expect(try await oldest(free: 0) == 11)
        #expect(try shelf.logs().map(\.firstIndex) == Array(12...21))
    }

    @Test func `the metric gives the time of each cluster's oldest snapshot`() async throws {
        let (shelf, counters) = (try Shelf(), ArchiverCounters())
        let other = ClusterID(high: 8, low: 8)
        func series(_ ids: ClusterID...) async throws -> [String] {
            let clusters = try ids.map { id in
                let row = ClusterPage.Cluster(
                    id: id, name: try ClusterName("kv"), machine: "kv", leader: nil, members: [])
                return FollowedCluster(ClusterView(row, reports: [], at: .now, previous: nil), archived: ArchivedEnd())
            }
            counters.update { $0.clusters = clusters }
            let pages = ArchiverPages(database: shelf.database, counters: counters, archivesLogs: true)
            let name = "flotilla_archiver_oldest_restorable_timestamp_seconds"
            let lines = await pages.metrics(.init(accept: nil)).text.split(separator: "\n")
            return lines.filter { $0.hasPrefix(name) }.map { String($0.dropFirst(name.count)) }
        }
        try shelf.add(10)
        try shelf.add(20)
        #expect(try await series(Shelf.cluster) == [#"{cluster="kv"} 10"#])
        try shelf.database.prune(Retention(count: 1))
        #expect(try await series(Shelf.cluster, other) == [#"{cluster="kv",cluster_id="\#(Shelf.cluster)"} 20"#])
    }
}

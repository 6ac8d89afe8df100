import FlotillaWire
import Foundation
import GRDB
import TestSupport
import Testing

@testable import FlotillaArchive
@testable import FlotillaClient

/// Tests when a backup is considered up to date, and when the archiver counts a failure. The timestamp of each entry is
/// its index in seconds.
@Suite(.realTime, .serialized) struct FollowedFleetTests {
    private let shelf: Shelf
    private let counters = ArchiverCounters()
    private var fleet: FollowedFleet

    init() throws {
        shelf = try Shelf()
        let wanted: Set = [try ClusterName("kv")]
        fleet = FollowedFleet(wanted: wanted, database: shelf.database, counters: counters, logger: .silent)
    }

    /// Feeds the archiver the result of a poll at the time `second`, in which the log of each cluster ends at `index`.
    ///
    /// - Parameter answering: how many of the three nodes respond.
    @discardableResult
    private mutating func survey(
        at second: Double, _ index: LogIndex, of clusters: [ClusterID] = [Shelf.cluster], answering: UInt64 = 3,
        term: Term = 3
    ) async throws -> [FollowedCluster] {
        let time = Date(timeIntervalSince1970: second)
        let reports = try (1...3).prefix(Int(answering)).map { try MemberReport.sample($0, at: index, term: term) }
        let silent = SilentNode(name: nil, address: NodeAddress(host: "127.0.0.1", port: 1), reason: "down")
        let survey = FleetSurvey(
            clusters: try clusters.map { try .sample(reports, id: $0, at: time) },
            answered: Set(reports.map(\.place.id.node)), silent: Array(repeating: silent, count: 3 - Int(answering)))
        return try await fleet.update(with: survey, now: time)
    }

    /// The times, in seconds, at which each cluster's archived snapshot and archived log were last up to date.
    private var freshness: [Double] {
        counters.now.clusters.flatMap { [$0.freshness.snapshot, $0.freshness.log] }.map(\.timeIntervalSince1970)
    }

    @Test mutating func `a backup is up to date as of the last poll whose entries it contains`() async throws {
        try shelf.add(10)
        try await survey(at: 100, 20)
        #expect(freshness == [10, 10], "a start of the archiver makes nothing fresh")
        try shelf.addLog(11...25)
        try await survey(at: 105, 30)
        #expect(freshness == [10, 100])
        #expect(
            try shelf.database.coverage(of: "\(Shelf.cluster)")
                == Coverage(logIndex: 20, term: 3, time: 100_000_000_000))
        try shelf.add(30)
        try await survey(at: 110, 30)
        try await survey(at: 500, 30)
        #expect(freshness == [500, 500], "a quiet cluster needs no new snapshot")
        #expect(counters.now.failures == 0)
    }

    @Test mutating func `without a confirmed leader, a backup ages and then counts as a failure`() async throws {
        try shelf.add(10)
        try await survey(at: 100, 10)
        try await survey(at: 150, 10, answering: 1)
        #expect(freshness == [100, 100] && counters.now.failures == 0)
        try await survey(at: 161, 10, answering: 1)
        #expect(freshness == [100, 100] && counters.now.failures == 1)
    }

    @Test mutating func `an unchanged cluster needs a snapshot after another process has deleted its backup`()
        async throws
    {
        try shelf.add(10)
        let cluster = try #require(try await survey(at: 100, 10).first)
        let unchanged = FleetSurvey(clusters: [cluster.view], answered: [], silent: [], unchanged: [cluster.id])
        for _ in 1...2 { _ = try await fleet.update(with: unchanged) }
        #expect(cluster.neededSnapshot == nil)
        let other = try ArchiveDatabase(path: shelf.path, for: .changing)
        try await other.writing { try $0.writeAlone(adding: 0) { try $0.execute(sql: "DELETE FROM snapshot") } }
        try other.close()
        _ = try await fleet.update(with: unchanged)
        #expect(cluster.neededSnapshot == .zero)
    }

    private mutating func restart() async throws {
        fleet = FollowedFleet(wanted: nil, database: shelf.database, counters: counters, logger: .silent)
        try await fleet.expectArchived()
    }

    @Test mutating func `a restarted archiver still tracks clusters whose nodes are down`() async throws {
        try shelf.add(10)
        try await survey(at: 100, 20)
        try await restart()
        #expect(freshness == [10, 10], "no node has answered yet")
        try await survey(at: 105, 10, of: [], answering: 0)
        #expect(freshness == [10, 10])
        #expect(try await survey(at: 110, 10).map(\.id) == [Shelf.cluster], "it is followed when it is found")
        #expect(freshness == [110, 110])
    }

    @Test mutating func `a cluster that no node of the fleet lists has no backup age`() async throws {
        try shelf.add(10)
        try await survey(at: 100, 10)
        try await restart()
        _ = try await fleet.update(with: FleetSurvey(clusters: [], answered: [try NodeName("other")], silent: []))
        #expect(freshness.isEmpty)
        try await restart()
        #expect(freshness.isEmpty)
    }

    @Test mutating func `a deletion is recorded once a node confirms it, and cleared if the cluster reappears`()
        async throws
    {
        func deletion() throws -> Int64? { try shelf.database.recordedDeletion(of: "\(Shelf.cluster)") }
        try shelf.add(10)
        try await survey(at: 100, 10)
        try await survey(at: 105, 10, of: [])
        #expect(try deletion() == nil && fleet.undeleted.count == 1, "the nodes may have lost their disks")
        let confirmed = FleetSurvey(clusters: [], answered: [], silent: [], deleted: [Shelf.cluster])
        _ = try await fleet.update(with: confirmed, now: Date(timeIntervalSince1970: 110))
        #expect(try deletion() == 110_000_000_000 && fleet.undeleted.isEmpty)
        try await survey(at: 115, 10)
        #expect(try deletion() == nil && fleet.undeleted.count == 1)
    }

    @Test mutating func `a cluster that has lost archived entries immediately counts as a failure`() async throws {
        try shelf.add(10)
        try shelf.addLog(11...30)
        try await survey(at: 100, 31, term: 4)
        #expect(counters.now.failures == 0)
        try await survey(at: 105, 20, term: 9)
        #expect(counters.now.failures == 1)
    }

    @Test mutating func `a configured cluster that does not exist counts as a failure`() async throws {
        try await survey(at: 100, 10, of: [])
        #expect(counters.now.missingClusters == 1 && counters.now.failures == 1)
        let cluster = try #require(try await survey(at: 105, 10).first)
        #expect(counters.now.missingClusters == 0 && counters.now.failures == 1)
        try await survey(at: 110, 10, of: [])
        #expect(counters.now.missingClusters == 1 && counters.now.clusters.isEmpty, "it was deleted")
        #expect(cluster.view.sources.isEmpty, "its members are not asked any more")
    }

    @Test mutating func `clusters with the same name are tracked separately`() async throws {
        let (other, third) = (ClusterID(high: 8, low: 8), ClusterID(high: 9, low: 9))
        try shelf.add(10)
        #expect(try await survey(at: 100, 10, of: [Shelf.cluster, other]).map(\.id) == [Shelf.cluster, other])
        #expect(try await survey(at: 105, 10, of: [Shelf.cluster, other, third]).map(\.id) == [third])
        #expect(counters.now.clusters.map(\.freshness.snapshot.timeIntervalSince1970) == [105, 100, 105])
    }

    @Test(arguments: ["", "-wal"])
    mutating func `archiving fails while an archive file is missing or replaced`(suffix: String) async throws {
        try shelf.add(10)
        try await survey(at: 100, 10)
        try FileManager.default.moveItem(atPath: shelf.path + suffix, toPath: shelf.path + ".moved")
        await #expect(throws: ArchiveError.self) { try await survey(at: 105, 10) }
        #expect(throws: ArchiveError.self) { try shelf.add(20) }
        #expect(freshness == [100, 100])
        try Data().write(to: URL(filePath: shelf.path + suffix))
        #expect(throws: ArchiveError.self, "another file has the name") { try shelf.addLog(11...12) }
        try FileManager.default.removeItem(atPath: shelf.path + suffix)
        try FileManager.default.moveItem(atPath: shelf.path + ".moved", toPath: shelf.path + suffix)
        try await survey(at: 110, 10)
        #expect(freshness == [110, 110])
    }
}

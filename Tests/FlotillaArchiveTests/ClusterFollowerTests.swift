import FlotillaClient
import FlotillaStorage
import FlotillaTestNode
import FlotillaWire
import Foundation
import NIOCore
import Synchronization
import TestSupport
import Testing

@testable import FlotillaArchive

/// Tests when the archiver takes snapshots of a cluster, and from which member.
@Suite(.timeLimit(.minutes(1)), .realTime, .serialized) struct ClusterFollowerTests {
    private let shelf: Shelf
    private let counters = ArchiverCounters()
    private let changes = FleetChanges()
    private let limiters = KeyedSemaphores<NodeName>(1)
    /// The cluster's three nodes. The last node hosts the leader.
    private let nodes: [TestNode]
    private var cluster: TestCluster

    init() async throws {
        shelf = try Shelf()
        nodes = [try await TestNode.start("n1"), try await TestNode.start("n2"), try await TestNode.start("n3")]
        cluster = try TestCluster(on: nodes)
        cluster.id = Shelf.cluster
    }

    /// Returns a view of the cluster in which the log of every responding member ends at `index`.
    private func view(through index: LogIndex, term: Term = 3, without silent: TestNode? = nil) -> ClusterView {
        let reports = nodes.filter { $0 !== silent }.map { node in
            MemberReport(
                place: ServerPlace(id: cluster.server(node), uid: cluster.uid(node), address: node.address), term: term,
                last: AppliedEntry(index: index, term: term), applied: index, leader: cluster.server(nodes[2]),
                voters: 3)
        }
        let row = ClusterPage.Cluster(
            id: cluster.id, name: cluster.name, machine: "kv", leader: nil, members: nodes.map(cluster.server))
        return ClusterView(row, reports: reports, at: .now, moment: changes.beginSurvey(), previous: nil)
    }

    /// Returns the script of a member whose newest snapshot always ends at `index`, even after a request for a new
    /// snapshot.
    private func member(
        at index: LogIndex, term: Term = 3, taking: ClientResponse = .done
    ) throws -> TestNode.Script {
        var metadata = try Shelf.metadata(index)
        metadata.term = term
        let stream = try Shelf.stream(metadata)
        return cluster.archiveScript(
            taking: { taking }, reading: { [metadata] in .chunk(at: $0, of: metadata, stream) })
    }

    /// Runs a `ClusterFollower` for the cluster while `body` runs, and then stops the nodes.
    private nonisolated(nonsending) func following(
        _ view: ClusterView, archivesLogs: Bool = false, _ body: (FollowedCluster) async throws -> Void
    ) async throws {
        let client = try await FlotillaClient.connect(to: nodes.map(\.address))
        var configuration = ArchiverConfiguration(endpoints: [], database: shelf.path)
        configuration.archivesLogs = archivesLogs
        let followed = FollowedCluster(view, archived: try shelf.database.end(of: cluster.id))
        let follower = ClusterFollower(
            cluster: followed, client: client, database: shelf.database, configuration: configuration,
            counters: counters, limiters: limiters, logLimiters: KeyedSemaphores<NodeName>(1), newSnapshots: Signal(),
            logger: .silent, changes: changes)
        let running = Task { try await follower.run() }
        defer { running.cancel() }
        try await body(followed)
        running.cancel()
        await client.shutdown()
        _ = await running.result
        for node in nodes { await node.stop() }
    }

    private func newest() throws -> String? {
        try shelf.database.snapshots().max { $0.number < $1.number }.map { "\($0.logIndex) from \($0.source)" }
    }

    @Test func `the archiver skips a member whose snapshot lacks the leader's last entry`() async throws {
        try shelf.add(10)
        nodes[0].follow(try member(at: 10))
        nodes[1].follow(try member(at: 15))
        nodes[2].follow(try member(at: 20))
        let view = view(through: 20)
        try await following(view) { followed in
            try await until { followed.freshness.snapshot == view.mark?.time }
            #expect(try newest() == "20 from kv@n3" && counters.now.snapshots == 1 && counters.now.failures == 0)
        }
    }

    @Test func `the archiver skips a member whose snapshot can't be read`() async throws {
        nodes[0].follow(cluster.archiveScript(reading: { _ in .error(FlotillaError(.internalError, "damaged")) }))
        nodes[1].follow(try member(at: 20))
        try await following(view(through: 20)) { _ in try await until { try newest() == "20 from kv@n2" } }
    }

    @Test func `a request to a hanging member is cancelled when the next poll misses the member`() async throws {
        nodes[0].follow { _ in [] }
        nodes[1].follow(try member(at: 20))
        try await following(view(through: 20)) { followed in
            try await until { nodes[0].received.takings == 1 }
            _ = followed.update(view(through: 20, without: nodes[0]), archived: ArchivedEnd())
            try await until { try newest() == "20 from kv@n2" }
            #expect(nodes[0].received.readings == 0, "its timeout was not waited for")
        }
    }

    @Test func `snapshot reads that hang on one node do not block reads from another node`() async throws {
        nodes[1].follow(try member(at: 20))
        try await limiters[nodes[0].name].withPermit {
            try await following(view(through: 20, without: nodes[0])) { _ in
                try await until { try newest() == "20 from kv@n2" }
            }
        }
    }

    @Test(arguments: [ClientResponse.done, .error(FlotillaError(.unsupported, "the machine has no snapshots"))])
    func `if no member supplies a new snapshot, a failure is counted and the backup stays outdated`(
        taking: ClientResponse
    ) async throws {
        for node in nodes { node.follow(try member(at: 10, taking: taking)) }
        let view = view(through: 20)
        try await following(view) { followed in
            let before = followed.freshness
            try await until { counters.now.failures > 0 }
            #expect(try newest() == "10 from kv@n1", "an old one is better than none")
            #expect(followed.update(view, archived: try shelf.database.end(of: cluster.id)) == nil)
            #expect(followed.freshness == before)
        }
    }

    @Test func `after a cluster loses entries, a snapshot with a lower index but a later term is archived`()
        async throws
    {
        try shelf.add(30)
        // Simulate a member that was forced to continue alone from entry 15, in a later term.
        nodes[0].follow(try member(at: 20, term: 9))
        try await following(view(through: 20, term: 9)) { _ in try await until { try newest() == "20 from kv@n1" } }
    }

    @Test func `a large cluster with few new entries is up to date without a new snapshot`() async throws {
        try shelf.add(10, archivedAt: Date.now.milliseconds, isLarge: true)
        try shelf.addLog(11...20)
        for node in nodes { node.follow(try member(at: 20)) }
        let view = view(through: 20)
        try shelf.cover(20, until: 500)
        try await following(view, archivesLogs: true) { followed in
            try await until { followed.freshness.snapshot.timeIntervalSince1970 > 10 }
            #expect(followed.freshness.snapshot.timeIntervalSince1970 == 500)
            #expect(nodes.allSatisfy { $0.received.takings == 0 })
        }
    }

    @Test func `the log of an idle cluster is read only after a node has reported a change`() async throws {
        try shelf.add(10)
        let entries = Shelf.entries([(11, EntryKind.command, ByteBuffer())])
        let script = cluster.archiveScript(
            reading: { _ in .done },
            log: { .archive(.log(LogRead(first: 1, committed: 11, entries: $0 == 11 ? entries : ByteBuffer()))) })
        for node in nodes {
            node.follow(script)
            changes.receive(nil, from: node.address)
        }
        let view = view(through: 10)
        try await following(view, archivesLogs: true) { followed in
            let survey = FleetSurvey(clusters: [view], answered: [], silent: [], moment: view.moment)
            _ = changes.finish(survey, of: [cluster.id: followed])
            try await until { followed.reading.last != nil && nodes.allSatisfy { $0.received.logReadings > 0 } }
            #expect(followed.reading.last == 10)
            #expect(nodes.map(\.received.logReadings) == [1, 1, 1], "each member was only asked to retain its log")
            changes.receive([ChangeList.Cluster(id: cluster.id, name: cluster.name)], from: nodes[2].address)
            try await until { try shelf.database.lastEntry(of: cluster.id) == 11 }
        }
    }

    @Test func `the log is archived before a snapshot compacts it, and all members retain it`() async throws {
        try shelf.add(10)
        let metadata = try Shelf.metadata(20)
        let isCut = Atomic(false)
        let stream = try Shelf.stream(metadata)
        let script = cluster.archiveScript(
            taking: {
                isCut.store(true, ordering: .relaxed)
                return .done
            }, reading: { .chunk(at: $0, of: metadata, stream) },
            log: { index in
                let first: LogIndex = isCut.load(ordering: .relaxed) ? 21 : 1
                let entries = (first <= index && index <= 20 ? [index] : []).map {
                    ($0, EntryKind.command, ByteBuffer())
                }
                return .archive(.log(LogRead(first: first, committed: 20, entries: Shelf.entries(entries))))
            })
        for node in nodes { node.follow(script) }
        try await following(view(through: 20), archivesLogs: true) { _ in
            try await until { try counters.now.gaps > 0 || shelf.database.lastEntry(of: cluster.id) == 20 }
            #expect(counters.now.gaps == 0)
            try await until { try newest() == "20 from kv@n1" }
            try await until { nodes.allSatisfy { $0.received.logReadings > 0 } }
        }
    }
}

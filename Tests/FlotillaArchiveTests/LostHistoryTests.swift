import FlotillaClient
import FlotillaMachine
import FlotillaMachines
import FlotillaTestNode
import FlotillaWire
import NIOCore
import Synchronization
import TestSupport
import Testing

@testable import FlotillaArchive

/// Tests with a cluster that has lost committed entries, as after `server shrink`, and has written new entries at the
/// same indexes. Entries from the two histories must never be combined into one log.
@Suite(.timeLimit(.minutes(1)), .realTime) struct LostHistoryTests {
    @Test func `entries of a new history are not appended to the archived log of the lost history`() async throws {
        let shelf = try Shelf()
        try shelf.add(10)
        try shelf.addLog(11...30)
        let node = try await TestNode.start("n1")
        var cluster = try TestCluster(on: [node])
        cluster.id = Shelf.cluster
        // The member's log ends before entry 30 at first, and grows to entry 32 once the archiver requests entry 31.
        let hasGoneOn = Mutex(false)
        node.follow(
            cluster.archiveScript(
                reading: { .noSnapshot(at: $0) },
                log: { index in
                    guard index <= 32 else { return .error(FlotillaError(.unknownServer, "the server is gone")) }
                    let isLonger = hasGoneOn.withLock { hasGoneOn in
                        if index == 31 { hasGoneOn = true }
                        return hasGoneOn
                    }
                    let indexes = isLonger ? Array(index.rawValue...32) : []
                    let entries = Shelf.entries(
                        indexes.map { (LogIndex($0), .command, ByteBuffer(string: "other")) }, term: 9)
                    return .archive(.log(LogRead(first: 1, committed: isLonger ? 32 : 25, entries: entries)))
                }))
        let client = try await FlotillaClient.connect(to: [node.address])
        let archiver = LogArchiver(
            client: client, database: shelf.database, cluster: cluster.name, id: cluster.id, level: 1,
            catchingUp: AsyncSemaphore(1), clusterCount: { 1 })
        let place = ServerPlace(id: cluster.server(node), uid: cluster.uid(node), address: node.address)
        let error = await #expect(throws: ArchiveError.self) {
            _ = try await archiver.run(from: place, after: 10, read: { _ in }, archived: { _ in })
        }
        #expect(error?.code == .different)
        #expect(try shelf.database.lastEntry(of: cluster.id) == 30)
        await client.shutdown()
        await node.stop()
    }

    @Test func `a restore fails if the log and the snapshot disagree on the snapshot's last entry`() {
        var rewriter = LogRewriter(after: (10, 3, 10_000_000_000), version: 1, to: .time(.max))
        let log = Shelf.entries([(10, .command, ByteBuffer()), (11, .command, ByteBuffer())], term: 4)
        var failure: ArchiveError?
        do throws(ArchiveError) { _ = try rewriter.rewrite(log) } catch { failure = error }
        #expect(failure != nil)
    }

    @Test func `a snapshot of the new history is not combined with the log of the lost history`() throws {
        let shelf = try Shelf()
        try shelf.add(15)
        try shelf.addLog(11...20, term: 2)
        try shelf.addLog(21...30, term: 2)
        let plan = try RestorePlan(shelf.database, snapshot: nil, of: "kv", to: .latest)
        #expect(plan.logs.isEmpty)
        #expect(try shelf.database.reaches(of: [plan.snapshot]).map(\.index) == [15])
    }

    @Test func `a log with decreasing terms fails the restore before a member is created`() async throws {
        let shelf = try Shelf()
        try shelf.add(10)
        try shelf.addLog(11...20, term: 4)
        try shelf.addLog(21...30)
        let node = try await TestNode.start("n1")
        node.follow(try TestCluster(on: [node]).leads(KeyValue()))
        let client = try await FlotillaClient.connect(to: [node.address])
        let plan = try RestorePlan(shelf.database, snapshot: nil, of: "kv", to: .index(30))
        let restoration = Restoration(
            client: client, source: ArchivedSource(database: shelf.database, plan: plan),
            name: try ClusterName("back"), report: { _ in })
        await #expect(throws: ArchiveError.self) { _ = try await restoration.run(on: [node.name]) }
        let isAsked = node.received.contains {
            if case .request(.archive(.restoreServer)) = $0 { true } else { false }
        }
        #expect(!isAsked)
        await client.shutdown()
        await node.stop()
    }
}

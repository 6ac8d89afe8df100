import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaLog

/// Tests the request with which an archiver learns which members have changed.
@Suite struct ChangeListTests {
    private let fleet: KernelFleet
    private let client: TestClient
    private var number: UInt64 = 0

    init() throws {
        fleet = try KernelFleet(1)
        for name in ["c", "d"] { try fleet.start(name, on: [1]) }
        fleet.run(milliseconds: 500)
        client = fleet.client(of: fleet[1])
    }

    /// Returns the names of the clusters that have changed since the previous call.
    private mutating func changed(asking other: TestClient? = nil) throws -> [String]? {
        let asker = other ?? client
        let request = asker.ask(.fleet(.listChanges(after: number)))
        fleet.run(milliseconds: 10)
        let list: ChangeList? = if case .fleet(.changes(let list))? = asker.response(request) { list } else { nil }
        number = try #require(list).number
        return list?.clusters?.map(\.name.description)
    }

    @Test mutating func `a member is listed once after it was written to, created, stopped or deleted`() throws {
        #expect(try changed() == nil)
        fleet.run(milliseconds: 2_000)
        #expect(try changed() == [])
        #expect(try fleet.add(1, at: 1) == 1)
        #expect(try changed() == ["c"])
        try fleet.start("e", on: [1])
        fleet.run(milliseconds: 500)
        #expect(try changed() == ["e"])
        for action in [ServerControl.stop, .delete] {
            #expect(fleet.ask(.controlServer(try ClusterName("d"), action, timeoutMilliseconds: 1_000), at: 1) == .done)
            #expect(try changed() == ["d"])
        }
        #expect(try changed() == [])
    }

    @Test mutating func `a number from another connection is not trusted`() throws {
        _ = try changed()
        #expect(try changed(asking: fleet.client(of: fleet[1])) == nil)
    }

    @Test mutating func `asking for changes keeps the connection's hold on a log`() throws {
        let server = try #require(fleet.server("c", on: 1))
        _ = client.ask(.archive(.readLog(server.uid, from: 1, timeoutMilliseconds: 0)))
        for _ in 1...3 {
            _ = try changed()
            fleet.run(milliseconds: 50_000)
        }
        #expect(server.log.clients.nextIndexes(at: fleet[1].kernel.now) == [1])
    }

    @Test func `the journal remembers a limited number of changes`() throws {
        var journal = ChangeJournal()
        var status = ChangeJournal.Status(
            cluster: ChangeList.Cluster(id: ClusterID(high: 1, low: 1), name: try ClusterName("c")),
            uid: ServerUID(high: 1, low: 1), state: .leading, term: 1, leader: nil, configurationIndex: 1,
            last: AppliedEntry(index: 1, term: 1), applied: 1)
        for _ in 0...Limits.listedChanges {
            status.applied = status.applied.next
            journal.compare(with: [status])
        }
        #expect(journal.list(after: 0).clusters == nil)
        #expect(journal.list(after: 1).clusters?.count == Limits.listedChanges)
        #expect(journal.list(after: .max).clusters == nil)
    }
}

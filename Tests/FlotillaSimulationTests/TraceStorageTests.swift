import FlotillaSimulation
import FlotillaStorage
import FlotillaWire
import Testing

@Suite("Storage jobs and log records in the trace hash")
struct TraceStorageTests {
    private let server = ServerUID(high: 1, low: 1)
    private let other = ServerUID(high: 1, low: 2)

    /// Checks that the hash depends on each item and on the order of the items, and on nothing else.
    private func check<Item>(_ items: [Item], mix: (inout Trace, Item) -> Void) {
        func trace(of items: [Item]) -> Trace { items.reduce(into: Trace(), mix) }
        let hashes = Set(items.map { trace(of: [$0]).hash })
        #expect(hashes.count == items.count)
        #expect(!hashes.contains(Trace().hash))
        let all = trace(of: items)
        #expect(all.hash == trace(of: items).hash)
        #expect(all.hash != trace(of: items.reversed()).hash)
        #expect(all.latest.isEmpty, "disk work adds no events")
    }

    @Test func `the trace hash depends on the kind, member and contents of each log record`() {
        let records: [WALRecord] = [
            .truncated(server, from: 1), .truncated(server, from: 2), .truncated(other, from: 1),
            .lastApplied(server, 1), .snapshotFloor(server, 1, 1), .snapshotFloor(server, 1, 2),
            .snapshotFloor(server, 2, 1), .serverLost(server), .filesReleased(oldest: 1), .filesReleased(oldest: 2),
        ]
        check(records) { $0.mix($1) }
    }

    @Test func `the trace hash depends on the kind, number, member and contents of each storage job`() {
        let work: [StorageJob.Work] = [
            .flush(FlushOrder([], number: 1, salt: 1)), .flush(FlushOrder([], number: 2, salt: 1)),
            .flush(FlushOrder([], number: 1, salt: 2)), .read([], maxBytes: 1), .read([], maxBytes: 2),
            .removeSegments([1]), .removeSegments([1, 2]), .commit(SnapshotName(index: 1, term: 1)),
            .commit(SnapshotName(index: 2, term: 1)), .removeServer(keeping: nil), .abandon,
        ]
        var jobs = work.map { StorageJob(number: 1, server: server, work: $0) }
        jobs.append(StorageJob(number: 2, server: server, work: .abandon))
        jobs.append(StorageJob(number: 1, server: other, work: .abandon))
        check(jobs) { $0.mix($1) }
    }
}

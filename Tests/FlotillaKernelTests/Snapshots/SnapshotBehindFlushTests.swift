import FlotillaConsensus
import FlotillaLog
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests snapshot transfers that wait for a flush. The entries that a snapshot references must be in segments before
/// the snapshot can be sent, and under load new snapshots can be taken faster than flushes finish.
@Suite struct SnapshotBehindFlushTests {
    private let fleet: KernelFleet
    private let server: HostedServer
    private let client: TestClient
    private let leader: Int
    private let behind: Int
    private var kernel: Kernel { fleet[leader].kernel }

    init() throws {
        var configuration = KernelConfiguration()
        configuration.logTail = 0
        fleet = try KernelFleet(3, configuration: configuration)
        try fleet.start("c", on: [1, 2, 3])
        leader = try #require(fleet.leader(of: "c"))
        behind = leader % 3 + 1
        server = try #require(fleet.server("c", on: leader))
        client = fleet.client(of: fleet[leader])
        for other in 1...3 where other != behind { fleet.cut(fleet[behind], fleet[other]) }
    }

    private func end(_ job: StorageJob, with result: StorageOutcome.Value) { end(job, .success(result)) }

    private func end(_ job: StorageJob, _ result: Result<StorageOutcome.Value, StorageError>) {
        fleet[leader].jobs.removeAll { $0.number == job.number }
        kernel.engine.jobEnded(StorageOutcome(number: job.number, server: server.uid, result: result))
        fleet.settle()
    }

    private func job(_ isWanted: (StorageJob.Work) -> Bool) throws -> StorageJob {
        try #require(fleet[leader].jobs.first { isWanted($0.work) })
    }

    /// Appends entries, and takes a snapshot that references `liveCount` of them.
    private func takeSnapshot(needing liveCount: Int = 3) throws -> SnapshotFile {
        for _ in 0..<5 { _ = client.add(1, to: server.uid) }
        client.ask(.takeSnapshot(server.uid, timeoutMilliseconds: 5_000))
        let like = Samples.snapshot(of: server.uid, server.applied)
        let file = SnapshotFile(
            directory: like.directory, kind: .snapshot, index: like.index, term: like.term, bytes: 100,
            liveCount: liveCount)
        end(try job { if case .snapshot = $0 { true } else { false } }, with: .snapshot(file))
        return file
    }

    private func flush(_ job: StorageJob) throws {
        guard case .flush(let order) = job.work else { return }
        let regions = order.thinned + order.regions
        let first = try #require(regions.first?.first)
        let last = try #require(regions.last?.last)
        end(job, with: .flushed([Samples.segment(of: server.uid, first...last, number: order.number)]))
    }

    @Test func `a follower is offered a snapshot even if a newer one was taken before the flush finished`() throws {
        let first = try takeSnapshot()
        #expect(server.log.floor == first)
        fleet.heal()
        fleet.run(milliseconds: 2_000)
        let flushForFirst = try job { if case .flush = $0 { true } else { false } }
        let second = try takeSnapshot()
        #expect(server.log.floor == second)
        #expect(!fleet[behind].sentToPeers.contains(.snapshotRequest))
        try flush(flushForFirst)
        fleet.run(milliseconds: 100)
        #expect(fleet[behind].sentToPeers.contains(.snapshotRequest))
    }

    @Test func `after a failed flush, a follower is offered a newer snapshot that references no entries`() throws {
        let first = try takeSnapshot()
        #expect(server.log.floor == first)
        fleet.heal()
        fleet.run(milliseconds: 2_000)
        let flush = try job { if case .flush = $0 { true } else { false } }
        end(flush, .failure(StorageError(FileSystemError(operation: "write", path: "/servers/a", errno: 28))))
        let second = try takeSnapshot(needing: 0)
        #expect(server.log.floor == second)
        #expect(server.table.firstIndex > first.index, "nothing is left to flush for the first one")
        fleet.run(milliseconds: 5_000)
        #expect(fleet[behind].sentToPeers.contains(.snapshotRequest))
    }
}

import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaLog
@testable import FlotillaStorage

/// Tests major compactions, which also rewrite the segments that have few live entries. Here every second compaction is
/// major. Without major compactions, the disk usage of a cluster that overwrites its values would keep growing.
@Suite struct MajorCompactionTests {
    private let fleet: KernelFleet
    private let server: HostedServer
    private let floor: SnapshotFile

    /// Creates a single-member cluster with one segment, and a snapshot that references one log entry.
    init() throws {
        var configuration = KernelConfiguration()
        configuration.minorCompactions = 2
        fleet = try KernelFleet(1, configuration: configuration)
        try fleet.start("c", on: [1])
        server = try #require(fleet.server("c", on: 1))
        server.log.simulateCompaction(into: Samples.segment(of: server.uid, 1...9))
        floor = SnapshotFile(
            directory: SnapshotDirectory(path: "/servers", server: server.uid, cluster: .none), kind: .snapshot,
            index: 9, term: 1, bytes: 100, liveCount: 1)
        server.log.raiseFloor(to: floor)
        fleet[1].jobs = []
    }

    /// Requests a compaction and completes its job.
    ///
    /// - Returns: Whether the compaction was major, that is, allowed to rewrite segments.
    private func compact(failure: StorageError? = nil) throws -> Bool {
        server.log.compaction.request()
        fleet[1].kernel.engine.logs.compactSegmentsIfDue(of: server)
        fleet.settle()
        return try endCompaction(failure: failure)
    }

    private func endCompaction(failure: StorageError? = nil) throws -> Bool {
        let job = try #require(fleet[1].jobs.first)
        fleet[1].jobs.removeFirst()
        fleet[1].kernel.engine.jobEnded(
            StorageOutcome(
                number: job.number, server: job.server,
                result: .success(.compacted(CompactionOutcome(failure: failure)))))
        fleet.settle()
        guard case .compact(let order) = job.work else {
            Issue.record("no compaction: \(job)")
            return false
        }
        return order.isMajor
    }

    @Test func `a major compaction runs while a client reads the snapshot`() throws {
        #expect(try !compact())
        let link = try #require(fleet.client(of: fleet[1]).link)
        server.log.clients.beginRead(of: floor, by: link.rawValue, awaitsFlush: false, at: fleet.now)
        fleet[1].kernel.engine.trackTimeouts(of: server)
        #expect(try compact())
    }

    @Test func `a major compaction that failed on a full disk is retried as a major compaction`() throws {
        #expect(try !compact())
        let error = StorageError(FileSystemError(operation: "write", path: "/servers/a", errno: 28))
        #expect(try compact(failure: error))
        fleet.run(milliseconds: 1_100)
        #expect(try endCompaction(), "the compaction is repeated as it was")
    }

    /// The compaction frees the disk space that the flush needs. A newer snapshot may have been taken since a snapshot
    /// was chosen for the follower.
    @Test(arguments: [false, true])
    func `a major compaction runs while a transfer waits for a flush on a full disk`(isOlder: Bool) throws {
        #expect(try !compact())
        let offered = isOlder ? Samples.snapshot(of: server.uid, 5) : floor
        server.log.outgoing[ServerUID(high: 9, low: 9)] = OutgoingTransfer(.awaitingFlush(offered), at: fleet.now)
        fleet[1].kernel.engine.trackTimeouts(of: server)
        fleet[1].kernel.engine.logs.flush(server, through: server.core.durableIndex)
        fleet.settle()
        let flush = try #require(fleet[1].jobs.first)
        fleet[1].jobs = []
        let error = StorageError(FileSystemError(operation: "write", path: "/servers/a", errno: 28))
        fleet[1].kernel.engine.jobEnded(
            StorageOutcome(number: flush.number, server: server.uid, result: .failure(error)))
        fleet.run(milliseconds: 1_100)
        #expect(try endCompaction())
    }

    /// A member cannot flush during a compaction, so its entries would fill the node's memory if a long compaction
    /// never paused.
    @Test func `a long compaction pauses between its parts, so that a flush can start`() throws {
        #expect(try !compact())
        server.log.compaction.request()
        fleet[1].kernel.engine.logs.compactSegmentsIfDue(of: server)
        fleet.settle()
        let first = try #require(fleet[1].jobs.first)
        fleet[1].jobs = []
        var outcome = CompactionOutcome()
        outcome.isUnfinished = true
        fleet[1].kernel.engine.jobEnded(
            StorageOutcome(number: first.number, server: server.uid, result: .success(.compacted(outcome))))
        fleet.settle()
        #expect(!server.log.work.isWritingSegments && fleet[1].jobs.isEmpty)
        fleet.run(milliseconds: 300)
        #expect(try endCompaction(), "it continues to rewrite segments")
    }
}

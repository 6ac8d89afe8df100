import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaLog
@testable import FlotillaStorage

/// Tests a follower that is missing a segment with an entry that its snapshot references. The leader is unreachable for
/// a long time, during which the follower flushes and compacts its other segments.
@Suite struct GapRepairAfterCompactionTests {
    private let fleet: KernelFleet
    private let node: KernelFleet.Node
    private let server: HostedServer

    init() throws {
        fleet = try KernelFleet(2)
        try fleet.start("c", on: [1, 2])
        let leader = try #require(fleet.leader(of: "c"))
        let source = try #require(fleet.server("c", on: leader))
        let client = fleet.client(of: fleet[leader])
        for _ in 0..<8 { _ = client.add(1, to: source.uid) }
        fleet.run(milliseconds: 200)
        node = fleet[3 - leader]
        server = try #require(fleet.server("c", on: 3 - leader))
        node.jobs = []
    }

    /// Removes and returns the follower's next storage job.
    private func nextJob() throws -> StorageJob {
        let job = try #require(node.jobs.first)
        node.jobs.removeFirst()
        return job
    }

    private func end(_ job: StorageJob, with value: StorageOutcome.Value) {
        node.kernel.engine.jobEnded(StorageOutcome(number: job.number, server: job.server, result: .success(value)))
        fleet.settle()
    }

    @Test func `an entry repaired after a compaction is still found when the segments are reloaded`() throws {
        try #require(server.applied >= 9)
        server.log.simulateFlush(of: Samples.segment(of: server.uid, 4...6))
        server.log.raiseFloor(to: Samples.snapshot(of: server.uid, 6))
        #expect(node.kernel.engine.logs.fillGaps(of: server))
        fleet.settle()
        let search = try nextJob()
        fleet.cut(fleet[1], fleet[2])
        end(search, with: .examined([2]))

        node.kernel.engine.logs.flush(server, through: 9)
        fleet.settle()
        let flush = try nextJob()
        guard case .flush(let flushOrder) = flush.work else {
            Issue.record("no flush: \(flush)")
            return
        }
        end(flush, with: .flushed([Samples.segment(of: server.uid, 7...9, number: flushOrder.number)]))
        server.log.raiseFloor(to: Samples.snapshot(of: server.uid, 9))
        server.log.compaction.request()
        node.kernel.engine.logs.compactSegmentsIfDue(of: server)
        fleet.settle()
        let compaction = try nextJob()
        guard case .compact(let compactionOrder) = compaction.work else {
            Issue.record("no compaction: \(compaction)")
            return
        }
        var merged = Samples.segment(of: server.uid, 4...9, number: compactionOrder.segments.nextNumber)
        merged.kind = .compacted(replaces: 1...flushOrder.number)
        var outcome = CompactionOutcome()
        outcome.written = [merged]
        outcome.needless = [1, flushOrder.number]
        end(compaction, with: .compacted(outcome))
        end(try nextJob(), with: .done)

        fleet.heal()
        #expect(fleet.run { !node.jobs.isEmpty })
        let repair = try nextJob()
        guard case .fillGaps(let order, _) = repair.work else {
            Issue.record("no repair: \(repair)")
            return
        }
        var filled = Samples.segment(of: server.uid, 2...2, number: order.number + 1)
        filled.kind = .compacted(replaces: order.number...order.number)
        filled.hiding = .nothing
        end(repair, with: .filled([filled]))
        #expect(server.log.segments.lookUp(2) == filled)
        // Load the segments from newest to oldest, as recovery does at startup.
        var loaded = LoadedSegments(uid: server.uid)
        for segment in server.log.segments.segments.sorted(by: { $0.number > $1.number }) {
            _ = loaded.addFile(segment.number, segment, [])
        }
        #expect(loaded.set.lookUp(2) == filled)
    }
}

import FlotillaConsensus
import FlotillaLog
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests a corrupted value in a follower's segment that the state machine still needs, and that no other member has.
@Suite struct RepairOfLiveValueTests {
    private let fleet: KernelFleet
    private let leader: Int
    private let node: KernelFleet.Node
    private let server: HostedServer

    init() throws {
        fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        leader = try #require(fleet.leader(of: "c"))
        for _ in 1...5 { _ = try fleet.add(1, at: leader) }
        fleet.run(milliseconds: 200)
        node = fleet[leader % 3 + 1]
        server = try #require(fleet.server("c", on: leader % 3 + 1))
        server.log.simulateFlush(of: Samples.segment(of: server.uid, 1...6))
        try fleet.releaseAppliedEntries(of: "c")
        for node in fleet.nodes { node.jobs = [] }
    }

    @Test func `a member is not replaced for a corrupted live value that the leader also lacks`() {
        #expect(keepReading() == 1, "a second snapshot would have the same state")
        #expect(!server.isObsolete)
    }

    @Test func `a member takes another snapshot when its corrupted value may have been overwritten`() throws {
        try #require(keepReading() == 1)
        _ = try fleet.add(1, at: leader)
        #expect(keepReading() == 1)
        #expect(server.log.floor?.index == server.applied)
    }

    @Test func `the pause between snapshots that try to discard a corrupted value grows`() throws {
        let snapshots = try (0..<30).map { _ in
            _ = try fleet.add(1, at: leader)
            return keepReading(seconds: 10)
        }
        #expect((4...6).contains(snapshots.reduce(0, +)), "at 10, 20, 40, 80 and 160 seconds, or a little later")
    }

    @Test func `an unrepairable segment does not block the repair of another segment`() throws {
        _ = try fleet.add(1, at: leader)
        _ = keepReading(seconds: 1)
        server.log.simulateFlush(of: Samples.segment(of: server.uid, 7...7, number: 2))
        #expect(node.kernel.engine.logs.repair(server, segment: 2))
        _ = keepReading(seconds: 15)
        #expect(node.events.contains { if case .engine(.repairBegan(_, segment: 2)) = $0 { true } else { false } })
    }

    /// Requests the segment's repair ten times per second, as repeated reads of the corrupted entry would.
    ///
    /// - Returns: The number of snapshots that the member has taken.
    private func keepReading(seconds: Int = 40) -> Int {
        var snapshots = 0
        for _ in 0..<10 * seconds where !server.isObsolete {
            node.kernel.engine.logs.repair(server, segment: 1)
            fleet.run(milliseconds: 100)
            for other in fleet.nodes {
                while !other.jobs.isEmpty {
                    let job = other.jobs.removeFirst()
                    if case .snapshot = job.work { snapshots += 1 }
                    other.kernel.engine.jobEnded(
                        StorageOutcome(number: job.number, server: job.server, result: .success(value(of: job))))
                }
            }
        }
        return snapshots
    }

    private func value(of job: StorageJob) -> StorageOutcome.Value {
        switch job.work {
        case .examine: .examined([3])
        case .lookUp(let wanted, _, _): .lookedUp(wanted.map { _ in nil })
        case .snapshot:
            .snapshot(
                SnapshotFile(
                    directory: SnapshotDirectory(path: "/servers", server: server.uid, cluster: .none), kind: .snapshot,
                    index: server.applied, term: server.core.term, bytes: 100, liveCount: 1))
        case .compact: .compacted(CompactionOutcome())
        default: .done
        }
    }
}

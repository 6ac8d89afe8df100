import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaKernel
@testable import FlotillaStorage

/// A follower's segment has a damaged value that its machine still needs, and no other member has it.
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
        _ = server.storage.segments.add(Samples.segment(of: server.uid, 1...6))
        server.storage.flushed = 6
        for number in 1...3 {
            let other = try #require(fleet.server("c", on: number))
            other.table.release(through: other.applied)
        }
        for node in fleet.nodes { node.jobs = [] }
    }

    @Test func `the server stays, since the leader could not bring up a replacement`() {
        #expect(keepReading() == 1, "a second snapshot would have the same state")
        #expect(!server.isDeleted)
    }

    @Test func `the server takes another snapshot when the value may have been overwritten`() throws {
        try #require(keepReading() == 1)
        _ = try fleet.add(1, at: leader)
        #expect(keepReading() == 1)
        #expect(server.storage.floor?.index == server.applied)
    }

    /// Has the damaged entry be asked for during 40 seconds.
    ///
    /// - Returns: how many snapshots the server has taken.
    private func keepReading() -> Int {
        var snapshots = 0
        for _ in 0..<400 where !server.isDeleted {
            _ = node.kernel.repair(server, segment: 1)
            fleet.run(milliseconds: 100)
            for other in fleet.nodes {
                while !other.jobs.isEmpty {
                    let job = other.jobs.removeFirst()
                    if case .snapshot = job.work { snapshots += 1 }
                    other.kernel.jobEnded(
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
        default: .done
        }
    }
}

import FlotillaConsensus
import FlotillaLog
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests a corrupted entry in a follower's segment that no other member still has, and that the follower's state
/// machine does not need. The snapshot that would make the entry obsolete is slow or fails on a full disk. Meanwhile
/// the entry is read repeatedly.
@Suite struct RepairDuringSnapshotTests {
    @Test(arguments: [false, true])
    func `a member is not replaced while a snapshot can make its corrupted entry obsolete`(isFull: Bool) throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        let leader = try #require(fleet.leader(of: "c"))
        let client = fleet.client(of: fleet[leader])
        #expect(client.add(1, 2, 3, 4, 5, to: try #require(fleet.server("c", on: leader)).uid).count == 5)
        fleet.run(milliseconds: 200)
        let node = fleet[leader % 3 + 1]
        let server = try #require(fleet.server("c", on: leader % 3 + 1))
        server.log.simulateFlush(of: Samples.segment(of: server.uid, 1...6))
        try fleet.releaseAppliedEntries(of: "c")
        for node in fleet.nodes { node.jobs = [] }
        var snapshots = 0
        for _ in 0..<400 where !server.isObsolete {
            node.kernel.engine.logs.repair(server, segment: 1)
            fleet.run(milliseconds: 100)
            for other in fleet.nodes {
                while !other.jobs.isEmpty {
                    let job = other.jobs.removeFirst()
                    if case .snapshot = job.work {
                        snapshots += 1
                        // Leave the snapshot job unfinished, or fail it immediately if the disk is full.
                        if !isFull { continue }
                    }
                    answer(job, on: other)
                }
            }
        }
        #expect(snapshots > 0, "a snapshot helps, and is begun")
        #expect(!server.isObsolete, "the server is given up though all that it needs is whole")
    }

    private func answer(_ job: StorageJob, on node: KernelFleet.Node) {
        let result: Result<StorageOutcome.Value, StorageError> =
            switch job.work {
            case .examine(let order): .success(.examined([order.slice.range.lowerBound]))
            case .lookUp(let wanted, _, _): .success(.lookedUp(wanted.map { _ in nil }))
            case .snapshot: .failure(StorageError(FileSystemError(operation: "write", path: "/a", errno: 28)))
            default: .success(.done)
            }
        node.kernel.engine.jobEnded(StorageOutcome(number: job.number, server: job.server, result: result))
    }
}

import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaLog
@testable import FlotillaStorage

/// Tests a segment whose index range includes a missing value that no member still has. While one member is
/// unreachable, the repair of another segment goes first.
@Suite struct RepairOfLostValueTests {
    @Test(arguments: [false, true]) func `a member is not replaced because of a value that no member has`(
        givesWay: Bool
    ) throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        let leader = try #require(fleet.leader(of: "c"))
        let client = fleet.client(of: fleet[leader])
        #expect(client.add(1, 2, 3, 4, 5, to: try #require(fleet.server("c", on: leader)).uid).count == 5)
        fleet.run(milliseconds: 200)
        let node = fleet[leader % 3 + 1]
        let third = fleet[(leader + 1) % 3 + 1]
        let server = try #require(fleet.server("c", on: leader % 3 + 1))
        server.log.simulateFlush(of: Samples.segment(of: server.uid, 1...3))
        server.log.simulateFlush(of: Samples.segment(of: server.uid, 4...6, number: 2))
        // Disable snapshots to simulate that a snapshot would not help, because the value is live or the last snapshot
        // is already current.
        server.suspendSnapshots()
        try fleet.releaseAppliedEntries(of: "c")
        for node in fleet.nodes { node.jobs = [] }
        if givesWay { fleet.cut(node, third) }
        #expect(node.kernel.engine.logs.startRepair(RepairTarget(segment: 1, isForGap: true), of: server))
        run(fleet, 5)
        if givesWay {
            #expect(node.kernel.engine.logs.repair(server, segment: 2))
            run(fleet, 30)
            fleet.heal()
        }
        run(fleet, 300)
        #expect(!server.isObsolete, "all else that it has is whole, and as good as what the others have")
    }

    /// Runs the fleet for `count` tenths of a second, and completes all storage jobs.
    private func run(_ fleet: KernelFleet, _ count: Int) {
        for _ in 0..<count {
            fleet.run(milliseconds: 100)
            for node in fleet.nodes {
                while !node.jobs.isEmpty { answer(node.jobs.removeFirst(), on: node) }
            }
        }
    }

    private func answer(_ job: StorageJob, on node: KernelFleet.Node) {
        let value: StorageOutcome.Value =
            switch job.work {
            // Report a missing entry only in the first segment. The second segment is intact.
            case .examine(let order): .examined(order.slice.segment.number == 1 ? [2] : [])
            case .repair: .repaired(nil)
            case .lookUp(let wanted, _, _): .lookedUp(wanted.map { _ in nil })
            default: .done
            }
        node.kernel.engine.jobEnded(StorageOutcome(number: job.number, server: job.server, result: .success(value)))
    }
}

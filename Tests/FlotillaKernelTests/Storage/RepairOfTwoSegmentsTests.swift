import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaLog
@testable import FlotillaStorage

/// Tests a follower with two corrupted segments. No member has the first segment's corrupted entry, and the leader has
/// the second segment's. The third member crashes either before any member is asked, or just after it has replied that
/// it lacks the first entry.
@Suite struct RepairOfTwoSegmentsTests {
    @Test(arguments: [true, false]) func `a segment is repaired if a member that is up has its entries`(
        isDownBefore: Bool
    ) throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        let leader = try #require(fleet.leader(of: "c"))
        let client = fleet.client(of: fleet[leader])
        #expect(client.add(1, 2, 3, 4, 5, to: try #require(fleet.server("c", on: leader)).uid).count == 5)
        fleet.run(milliseconds: 200)
        let corrupted = leader % 3 + 1
        let third = corrupted % 3 + 1
        let node = fleet[corrupted]
        let server = try #require(fleet.server("c", on: corrupted))
        server.log.simulateFlush(of: Samples.segment(of: server.uid, 1...3))
        server.log.simulateFlush(of: Samples.segment(of: server.uid, 4...6, number: 2))
        server.suspendSnapshots()
        for number in 1...3 {
            let other = try #require(fleet.server("c", on: number))
            other.table.release(through: number == leader ? 3 : other.applied)
        }
        for node in fleet.nodes { node.jobs = [] }
        if isDownBefore { fleet.kill(fleet[third]) }
        var isSecondMadeGood = false
        var nobodySince: Instant?
        for _ in 0..<900 where !isSecondMadeGood && !server.isObsolete {
            for number in 1...2 as ClosedRange<UInt64> { node.kernel.engine.logs.repair(server, segment: number) }
            fleet.run(milliseconds: 100)
            for other in fleet.nodes where other.isRunning {
                while !other.jobs.isEmpty {
                    let job = other.jobs.removeFirst()
                    if case .repair(let order, _) = job.work, order.slice.segment.number == 2 {
                        isSecondMadeGood = true
                    }
                    answer(job, on: other)
                }
            }
            nobodySince = server.log.repair?.unavailable?.since ?? nobodySince
            if nobodySince != nil, fleet[third].isRunning { fleet.kill(fleet[third]) }
        }
        #expect(
            isSecondMadeGood,
            "90 s later the leader was not asked for segment 2; nobodySince \(String(describing: server.log.repair?.unavailable?.since)), now \(fleet.now), wants \(String(describing: server.log.repairBacklog.waiting))"
        )
    }

    private func answer(_ job: StorageJob, on node: KernelFleet.Node) {
        let value: StorageOutcome.Value =
            switch job.work {
            case .examine(let order): .examined([order.slice.range.lowerBound])
            case .lookUp(let wanted, _, _): .lookedUp(wanted.map { _ in nil })
            case .repair: .repaired(nil)
            default: .done
            }
        node.kernel.engine.jobEnded(StorageOutcome(number: job.number, server: job.server, result: .success(value)))
    }
}

import FlotillaConsensus
import FlotillaLog
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests a follower's corrupted segment whose entry no other member still has, while the entry is read repeatedly.
@Suite struct UnrepairableSegmentTests {
    /// Either only segment 1 is corrupted, or segments 1 and 2 are.
    @Test(arguments: [1, 2] as [UInt64])
    func `a member with an unrepairable segment is replaced despite repeated reads`(segments: UInt64) throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        let leader = try #require(fleet.leader(of: "c"))
        let client = fleet.client(of: fleet[leader])
        #expect(client.add(1, 2, 3, 4, 5, to: try #require(fleet.server("c", on: leader)).uid).count == 5)
        fleet.run(milliseconds: 200)
        let node = fleet[leader % 3 + 1]
        let server = try #require(fleet.server("c", on: leader % 3 + 1))
        server.log.simulateFlush(of: Samples.segment(of: server.uid, 1...3))
        server.log.simulateFlush(of: Samples.segment(of: server.uid, 4...6, number: 2))
        server.suspendSnapshots()
        try fleet.releaseAppliedEntries(of: "c")
        for node in fleet.nodes { node.jobs = [] }
        for _ in 0..<300 where !server.isObsolete {
            for number in 1...segments { #expect(node.kernel.engine.logs.repair(server, segment: number)) }
            fleet.run(milliseconds: 100)
            for other in fleet.nodes {
                while !other.jobs.isEmpty { answer(other.jobs.removeFirst(), on: other) }
            }
        }
        #expect(server.isObsolete)
    }

    private func answer(_ job: StorageJob, on node: KernelFleet.Node) {
        let value: StorageOutcome.Value =
            switch job.work {
            case .examine(let order): .examined([order.slice.range.lowerBound])
            case .lookUp(let wanted, _, _): .lookedUp(wanted.map { _ in nil })
            default: .done
            }
        node.kernel.engine.jobEnded(StorageOutcome(number: job.number, server: job.server, result: .success(value)))
    }
}

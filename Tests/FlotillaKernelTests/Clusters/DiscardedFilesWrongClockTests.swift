import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests that the retention period for the data of deleted members is measured by the majority of the fleet's clocks.
@Suite struct DiscardedFilesWrongClockTests {
    private static let weeks = Duration.seconds(14 * 86_400)

    /// If the data were stamped with the node's own clock, it would be removed as soon as that clock is corrected.
    @Test func `retention starts at the fleet's time even if the node's own clock is behind`() throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        fleet.kill(fleet[3])
        #expect(fleet.waitForLeader())
        let leader = try #require(fleet.leader(of: "c"))
        _ = try fleet[leader].kernel.deleteCluster(named: try ClusterName("c")).get()
        #expect(fleet.run { fleet.server("c", on: 1) == nil && fleet.server("c", on: 2) == nil })
        fleet.clockLeads[fleet[3].name] = .zero - Self.weeks
        try fleet.restart(fleet[3])
        #expect(fleet.run { fleet.server("c", on: 3) == nil })
        let times = fleet[3].jobs.compactMap { job -> UInt64? in
            if case .removeServer(let order?) = job.work { order.time } else { nil }
        }
        #expect(times.count == 1)
        #expect(times.allSatisfy { $0 > fleet.trueTime - 20_000_000_000 })
    }

    @Test func `a clock that is ahead does not shorten the retention period`() throws {
        let fleet = try KernelFleet(3)
        fleet.clockLeads[fleet[1].name] = Self.weeks
        fleet.run(milliseconds: 12_000)
        #expect(fleet[1].kernel.engine.wallClock > fleet.trueTime + 1_000_000_000_000)
        #expect(fleet[1].kernel.engine.timeOfFleet().lowerBound < fleet.trueTime + 2_000_000_000)
    }
}

import FlotillaConsensus
import FlotillaMachines
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests elections while a member is still loading its state machine from a snapshot, which is slow for a large state.
@Suite struct ElectionDuringRestoreTests {
    /// A restarted member is still loading its snapshot when the leader is killed. The third member's state machine is
    /// ready.
    @Test(arguments: [1, 2, 3])
    func `an election prefers a member that is not loading a snapshot`(restarted: Int) async throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        let files = try await FleetFiles(fleet)
        #expect(await files.put("k", "v"))
        for number in 1...3 { await files.snapshot(on: number) }
        await files.run(milliseconds: 1_500)
        let old = restarted % 3 + 1
        if let leader = fleet.leader(of: "c"), leader != old {
            let target = try #require(fleet.server("c", on: old)).uid
            fleet[leader].kernel.transferLeadership(of: try #require(fleet.server("c", on: leader)), to: target)
        }
        await files.run(milliseconds: 500)
        #expect(fleet.leader(of: "c") == old)
        fleet.kill(fleet[restarted])
        await files.run(milliseconds: 500)
        files.duration = { job in if case .restore = job.work { 30_000 } else { 0 } }
        try await files.restart(restarted)
        await files.run(milliseconds: 2_000)
        #expect(fleet.leader(of: "c") == old)
        #expect(fleet.server("c", on: restarted)?.hasMachine == false)
        fleet.kill(fleet[old])
        let start = fleet.now
        #expect(await files.run { fleet.leader(of: "c") != nil })
        var isPut = false
        while !isPut, fleet.now < start + .seconds(40) { isPut = await files.put("k", "w") }
        let passed = (fleet.now.nanoseconds - start.nanoseconds) / 1_000_000
        #expect(passed < 5_000)
    }
}

import FlotillaConsensus
import FlotillaLog
import FlotillaMachines
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests a follower that is receiving a snapshot when leadership moves to a member whose log still has all entries that
/// the follower lacks.
@Suite struct UnneededSnapshotTests {
    @Test func `a snapshot transfer is abandoned when the follower catches up from the log`() async throws {
        var configuration = KernelConfiguration()
        configuration.logTail = 0
        let fleet = try KernelFleet(3, configuration: configuration)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        let files = try await FleetFiles(fleet)
        let leader = try #require(fleet.leader(of: "c"))
        let (behind, next) = (leader % 3 + 1, (leader + 1) % 3 + 1)
        await files.run(milliseconds: 500)
        for other in [leader, next] { fleet.cut(fleet[behind], fleet[other]) }
        for number in 0..<5 { #expect(await files.put("k\(number)", String(repeating: "x", count: 200_000))) }
        await files.snapshot(on: leader)
        // Slow down the writing of the snapshot's chunks. The follower flushes no entries until the transfer has ended.
        files.duration = { if case .writeChunk = $0.work { 3_000 } else { 0 } }
        fleet.heal()
        let server = try #require(fleet.server("c", on: behind))
        #expect(await files.run { server.log.incoming != nil })
        let name = try #require(server.log.incoming?.name)
        fleet[leader].kernel.transferLeadership(
            of: try #require(fleet.server("c", on: leader)), to: try #require(fleet.server("c", on: next)).uid)
        #expect(await files.run(atMost: 6_000) { server.core.commitIndex >= name.index })
        #expect(await files.run(atMost: 4_000) { server.log.incoming == nil })
    }
}

import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests a member that learns of its exclusion by a shrink, and whose node restarts before the member's last entries
/// are flushed to segments. At that time, only the write-ahead log has those entries.
@Suite(.serialized) struct ExcludedMemberRestartTests {
    @Test func `an excluded member loses no entries if its node restarts during its final flush`() async throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        let files = try await FleetFiles(fleet)
        #expect(await files.put("k", "v"))
        await files.run(milliseconds: 2_000)
        let server = try #require(fleet.server("c", on: 2))
        let last = server.core.lastIndex
        for number in 2...3 { fleet.kill(fleet[number]) }
        await files.run(milliseconds: 2_000)
        _ = try fleet[1].kernel.shrink(ClusterName("c"))
        #expect(await files.run { fleet.leader(of: "c") == 1 })

        files.duration = { if case .flush = $0.work { 1_000 } else { 0 } }
        try await files.restart(2)
        #expect(await files.run { fleet.server("c", on: 2) == nil })
        fleet.kill(fleet[2])
        let before = try await files.loadAll(2).servers[server.uid]
        try #require(before?.segments.lookUp(last) == nil, "not as planned")

        try await files.restart(2)
        await files.run(milliseconds: 4_000)
        #expect(fleet.server("c", on: 2) == nil)
        let kept = try await files.loadAll(2).servers[server.uid]
        #expect(kept?.segments.lookUp(last) != nil, "the log files of the node are released without it")
    }
}

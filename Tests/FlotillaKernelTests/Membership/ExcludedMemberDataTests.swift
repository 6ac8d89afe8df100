import FlotillaConsensus
import FlotillaLog
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests that the members excluded by a shrink keep their data when they return, because they may have entries that the
/// surviving member lacks.
@Suite(.serialized) struct ExcludedMemberDataTests {
    @Test func `a member excluded by a shrink flushes its whole Raft log to its own segments`() async throws {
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
        for number in 2...3 { try await files.restart(number) }
        #expect(await files.run { fleet.server("c", on: 2) == nil })
        await files.run(milliseconds: 100)
        let kept = try await files.loadAll(2).servers[server.uid]
        #expect(kept?.segments.lookUp(last) != nil, "the log files of the node are released without it")
    }

    @Test func `WAL files are retained until an excluded member's entries are in segments`() async throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        let files = try await FleetFiles(fleet)
        #expect(await files.put("k", "v"))
        await files.run(milliseconds: 2_000)
        let server = try #require(fleet.server("c", on: 2))
        for number in 2...3 { fleet.kill(fleet[number]) }
        await files.run(milliseconds: 2_000)
        _ = try fleet[1].kernel.shrink(ClusterName("c"))
        #expect(await files.run { fleet.leader(of: "c") == 1 })
        files.duration = { if case .flush = $0.work { 1_000 } else { 0 } }
        try await files.restart(2)
        let share = WALFileContents.Share(server: server.uid, last: server.core.lastIndex, bytes: 100)
        fleet[2].kernel.engine.logs.logFilesClosed([WALFileContents(sequence: 1, shares: [share])])
        #expect(await files.run { fleet.server("c", on: 2) == nil })
        let isReleased = { fleet[2].log.contains { if case .filesReleased = $0 { true } else { false } } }
        #expect(!isReleased())
        #expect(await files.run(atMost: 2_000, until: isReleased))
    }
}

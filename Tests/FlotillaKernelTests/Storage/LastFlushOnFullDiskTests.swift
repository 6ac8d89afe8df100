import FlotillaConsensus
import FlotillaLog
import FlotillaStorage
import FlotillaWire
import Synchronization
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a member that a shrink has excluded, and that returns with a full disk. The member's entries exist only in its
/// node's write-ahead log, and possibly on no other member.
@Suite(.serialized) struct LastFlushOnFullDiskTests {
    @Test func `WAL files are retained until the disk has space for an excluded member's entries`() async throws {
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
        files.disk(2).isFull.withLock { $0 = true }
        try await files.restart(2)
        let share = WALFileContents.Share(server: server.uid, last: last, bytes: 100)
        fleet[2].kernel.engine.logs.logFilesClosed([WALFileContents(sequence: 1, shares: [share])])
        #expect(await files.run { fleet.server("c", on: 2) == nil })
        await files.run(milliseconds: 3_000)
        let isReleased = { fleet[2].log.contains { if case .filesReleased = $0 { true } else { false } } }
        #expect(!isReleased())
        files.disk(2).isFull.withLock { $0 = false }
        #expect(await files.run(atMost: 3_000, until: isReleased))
        let kept = try await files.loadAll(2).servers[server.uid]
        #expect(kept?.segments.lookUp(last) != nil)
    }
}

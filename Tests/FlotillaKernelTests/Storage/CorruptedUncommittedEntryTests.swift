import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaLog

/// Tests a leader that has the only copy of an uncommitted entry, in a corrupted segment.
@Suite(.serialized) struct CorruptedUncommittedEntryTests {
    @Test func `the other members elect a leader without the entry, and the cluster commits again`() async throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        let files = try await FleetFiles(fleet)
        #expect(await files.put("a", "committed"))
        await files.run(milliseconds: 500)
        let hurt = try #require(fleet.leader(of: "c"))
        let (first, second) = (hurt % 3 + 1, (hurt + 1) % 3 + 1)
        let server = try #require(fleet.server("c", on: hurt))
        for number in [first, second] { fleet.kill(fleet[number]) }
        #expect(await !files.put("a", "only copy"))
        try #require(server.core.durableIndex > server.core.commitIndex)
        fleet[hurt].kernel.engine.logs.flush(server, through: server.core.durableIndex)
        await files.run(milliseconds: 100)
        fleet.kill(fleet[hurt])
        files.flipBit(ofEntry: "only copy", of: server.uid, on: hurt)
        files.forgetEntries(through: server.core.durableIndex, of: server.uid, on: hurt)
        for number in [hurt, first] { try await files.restart(number) }
        #expect(await files.run { fleet.leader(of: "c") == hurt })
        try await files.restart(second)
        #expect(await files.run(atMost: 20_000) { [first, second].contains(fleet.leader(of: "c") ?? hurt) })
        #expect(await files.put("b", "later"))
        await files.run(milliseconds: 5_000)
        #expect(await files.get("a", on: hurt) == "committed")
        #expect(await files.get("b", on: hurt) == "later")
    }
}

import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import Testing

@testable import FlotillaKernel
@testable import FlotillaStorage

/// One segment of a follower has two damaged entries: a value that its snapshot needs, and a command behind that. The others
/// have overwritten the value, so the segment can't be repaired, and the follower can't apply what overwrites it.
@Suite(.serialized) struct RepairOfStuckMemberTests {
    @Test func `a member that can't apply any more is replaced`() async throws {
        var configuration = KernelConfiguration()
        configuration.logTail = 0
        let fleet = try KernelFleet(3, configuration: configuration)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        let files = try await FleetFiles(fleet)
        let hurt = try #require(fleet.leader(of: "c")) % 3 + 1
        let server = try #require(fleet.server("c", on: hurt))
        #expect(await files.put("a", "first"))
        await files.run(milliseconds: 500)
        // The others have the value in a segment of its own, which goes when the value is overwritten.
        for number in 1...3 where number != hurt {
            let other = try #require(fleet.server("c", on: number))
            fleet[number].kernel.logs.flush(other, through: other.core.durableIndex)
        }
        await files.run(milliseconds: 100)
        // The next commands are applied while the snapshot is written, and one segment gets all.
        files.duration = { if case .snapshot = $0.work { 1_000 } else { 0 } }
        fleet.client(of: fleet[hurt]).ask(.takeSnapshot(server.uid, timeoutMilliseconds: 5_000))
        await files.run(milliseconds: 100)
        #expect(await files.put("l", "more"))
        #expect(await files.put("a", "new"))
        await files.run(milliseconds: 200)
        fleet[hurt].kernel.logs.flush(server, through: server.core.durableIndex)
        await files.run(milliseconds: 3_000)
        files.duration = { _ in 0 }

        for number in 1...3 where number != hurt { await files.snapshot(on: number) }
        await files.run(milliseconds: 1_000)
        fleet.kill(fleet[hurt])
        for text in ["first", "more"] { files.flipBit(ofEntry: text, of: server.uid, on: hurt) }
        files.forgetEntries(through: server.core.durableIndex, of: server.uid, on: hurt)
        try await files.restart(hurt)
        await files.run(milliseconds: 60_000)
        let member = try #require(fleet.server("c", on: hurt))
        #expect(member.uid != server.uid)
        #expect(await files.get("a", on: hurt) == "new")
    }
}

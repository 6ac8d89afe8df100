import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests a follower's segment with two corrupted entries: a value that the follower's snapshot references, and a
/// command after the snapshot. The other members have overwritten the value, so the segment cannot be repaired, and the
/// follower cannot apply the later command that overwrites the value.
@Suite(.serialized) struct RepairOfStuckMemberTests {
    @Test func `a member that cannot apply entries because of an unrepairable segment is replaced`() async throws {
        var configuration = KernelConfiguration()
        configuration.logTail = 0
        let fleet = try KernelFleet(3, configuration: configuration)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        let files = try await FleetFiles(fleet)
        let hurt = try #require(fleet.leader(of: "c")) % 3 + 1
        let server = try #require(fleet.server("c", on: hurt))
        #expect(await files.put("a", "first"))
        await files.run(milliseconds: 500)
        // Flush the value to a separate segment on the other members, so that they delete the segment after the value
        // is overwritten.
        for number in 1...3 where number != hurt {
            let other = try #require(fleet.server("c", on: number))
            fleet[number].kernel.engine.logs.flush(other, through: other.core.durableIndex)
        }
        await files.run(milliseconds: 100)
        // Apply the next commands while the snapshot is being written, and flush all entries to one segment.
        files.duration = { if case .snapshot = $0.work { 1_000 } else { 0 } }
        fleet.client(of: fleet[hurt]).ask(.takeSnapshot(server.uid, timeoutMilliseconds: 5_000))
        await files.run(milliseconds: 100)
        #expect(await files.put("l", "more"))
        #expect(await files.put("a", "new"))
        await files.run(milliseconds: 200)
        fleet[hurt].kernel.engine.logs.flush(server, through: server.core.durableIndex)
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

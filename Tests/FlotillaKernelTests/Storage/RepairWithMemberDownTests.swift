import FlotillaConsensus
import FlotillaLog
import FlotillaMachines
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests a member with a corrupted entry that no other member can currently supply. One other member is down, and the
/// third member lacks the entry because it caught up from a snapshot.
@Suite struct RepairWithMemberDownTests {
    @Test(arguments: [false, true])
    func `WAL files are released even while no member can supply a corrupted entry`(isDown: Bool) async throws {
        var configuration = KernelConfiguration()
        configuration.logTail = 0
        let fleet = try KernelFleet(3, configuration: configuration)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        let files = try await FleetFiles(fleet)
        let leader = try #require(fleet.leader(of: "c"))
        let (hurt, late) = (leader % 3 + 1, (leader + 1) % 3 + 1)
        await files.run(milliseconds: 500)
        for other in [leader, hurt] { fleet.cut(fleet[late], fleet[other]) }
        for number in 0..<5 { #expect(await files.put("k", "value \(number)")) }
        await files.run(milliseconds: 500)
        // Flush one follower's log, compact the leader's log with a snapshot, and let the partitioned follower receive
        // that snapshot.
        let server = try #require(fleet.server("c", on: hurt))
        fleet[hurt].kernel.engine.logs.flush(server, through: server.core.durableIndex)
        await files.run(milliseconds: 100)
        await files.snapshot(on: leader)
        fleet.heal()
        #expect(await files.run { fleet.server("c", on: late)?.applied == fleet.server("c", on: leader)?.applied })

        // Corrupt an overwritten value and restart the node, which then replays its log from the first entry.
        fleet.kill(fleet[hurt])
        files.flipBit(ofEntry: "value 1", of: server.uid, on: hurt)
        if isDown { fleet.kill(fleet[leader]) }
        try await files.restart(hurt)
        await files.run(milliseconds: 30_000)
        var waiting = 0
        for sequence in UInt64(1)...12 {
            // In each iteration, write more entries and close one write-ahead log file.
            guard let server = fleet.server("c", on: hurt) else { break }
            for _ in 0..<20 { await files.put("l", String(repeating: "x", count: 5_000)) }
            let share = WALFileContents.Share(server: server.uid, last: server.core.durableIndex, bytes: 100_000)
            fleet[hurt].kernel.engine.logs.logFilesClosed([WALFileContents(sequence: sequence, shares: [share])])
            await files.run(milliseconds: 1_000)
            waiting = fleet[hurt].kernel.engine.logs.closedFileCount
        }
        #expect(waiting < 12)
    }
}

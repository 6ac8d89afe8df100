import FlotillaConsensus
import FlotillaLog
import FlotillaMachines
import FlotillaWire
import Testing

@testable import FlotillaKernel
@testable import FlotillaStorage

/// A segment of one member has a damaged entry. One of the other members is down. The other one has received a
/// snapshot, and so lacks the entry.
@Suite struct RepairWithMemberDownTests {
    @Test(arguments: [false, true])
    func `log files are released though no member can send a damaged entry at the moment`(isDown: Bool) async throws {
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
        // One member flushes its log, the leader compacts its own after a snapshot, and the late member receives that
        // snapshot.
        let server = try #require(fleet.server("c", on: hurt))
        fleet[hurt].kernel.logs.flush(server, through: server.core.durableIndex)
        await files.run(milliseconds: 100)
        await files.snapshot(on: leader)
        fleet.heal()
        #expect(await files.run { fleet.server("c", on: late)?.applied == fleet.server("c", on: leader)?.applied })

        // One bit of an overwritten value flips, and the node restarts. It applies its log from the first entry on.
        fleet.kill(fleet[hurt])
        files.flipBit(ofEntry: "value 1", of: server.uid, on: hurt)
        if isDown { fleet.kill(fleet[leader]) }
        try await files.restart(hurt)
        await files.run(milliseconds: 30_000)
        var waiting = 0
        for sequence in UInt64(1)...12 {
            // Log files become full.
            guard let server = fleet.server("c", on: hurt) else { break }
            for _ in 0..<20 { await files.put("l", String(repeating: "x", count: 5_000)) }
            let share = WALFileContents.Share(server: server.uid, last: server.core.durableIndex, bytes: 100_000)
            fleet[hurt].kernel.logs.logFilesClosed([WALFileContents(sequence: sequence, shares: [share])])
            await files.run(milliseconds: 1_000)
            waiting = fleet[hurt].kernel.logs.closedFileCount
        }
        #expect(waiting < 12)
    }
}

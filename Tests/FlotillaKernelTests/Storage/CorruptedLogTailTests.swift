import FlotillaConsensus
import FlotillaMachines
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaLog
@testable import FlotillaStorage

/// Tests a corrupted entry in the log tail, the entries before the snapshot that a leader retains for slightly lagging
/// followers. The entry's value was overwritten, and no other member still has the entry.
@Suite(.serialized) struct CorruptedLogTailTests {
    @Test func `a member is not replaced for a corrupted entry that precedes its snapshot`() async throws {
        var configuration = KernelConfiguration()
        configuration.logTail = 0
        let fleet = try KernelFleet(3, configuration: configuration)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        let files = try await FleetFiles(fleet)
        await files.run(milliseconds: 500)
        let hurt = try #require(fleet.leader(of: "c"))
        let (other, behind) = (hurt % 3 + 1, (hurt + 1) % 3 + 1)
        let uid = try #require(fleet.server("c", on: hurt)).uid
        // Restart the node with `logTail` set, so that only this node retains entries before its snapshot.
        fleet.kill(fleet[hurt])
        fleet.configuration.logTail = 8_192
        try await files.restart(hurt)
        #expect(await files.run { fleet.leader(of: "c") != nil })
        await files.run(milliseconds: 500)
        if let leader = fleet.leader(of: "c"), leader != hurt {
            fleet[leader].kernel.transferLeadership(of: try #require(fleet.server("c", on: leader)), to: uid)
        }
        #expect(await files.run { fleet.leader(of: "c") == hurt })
        await files.run(milliseconds: 500)
        fleet.kill(fleet[behind])
        for number in 0..<8 { #expect(await files.put("k", "value \(number)")) }
        await files.run(milliseconds: 1_500)
        let server = try #require(fleet.server("c", on: hurt))
        fleet[hurt].kernel.engine.logs.flush(server, through: server.core.durableIndex)
        await files.run(milliseconds: 100)
        await files.snapshot(on: hurt)
        // Take a snapshot on the other member first, so that its flush writes only the entries that the snapshot
        // references.
        await files.snapshot(on: other)
        let second = try #require(fleet.server("c", on: other))
        fleet[other].kernel.engine.logs.flush(second, through: second.core.durableIndex)
        await files.run(milliseconds: 100)
        files.flipBit(ofEntry: "value 3", of: uid, on: hurt)
        try await files.restart(behind)
        await files.run(milliseconds: 30_000)
        #expect(fleet.server("c", on: hurt)?.uid == uid)
        #expect(fleet[hurt].kernel.engine.logs.repairingServers.isEmpty)
        #expect(await files.get("k", on: behind) == "value 7")
    }
}

import FlotillaConsensus
import FlotillaLog
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a three-member cluster that was shrunk to one member. Before the excluded members return, a snapshot compacts
/// the shrink's log entry and the surviving member's node restarts.
@Suite(.serialized) struct ExcludedMemberAfterSnapshotTests {
    @Test func `members excluded by a shrink are notified even after a snapshot and a restart`() async throws {
        let fleet = try KernelFleet(3)
        let name = try ClusterName("c")
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        if fleet.leader(of: "c") == 1 {
            let server = try #require(fleet.server("c", on: 1))
            fleet[1].kernel.transferLeadership(of: server, to: try #require(fleet.server("c", on: 2)).uid)
            #expect(fleet.run { fleet.leader(of: "c") == 2 })
        }
        let files = try await FleetFiles(fleet)
        // Partition node 1, so that the other members commit more entries than the surviving member will ever have.
        for number in 2...3 { fleet.cut(fleet[1], fleet[number]) }
        for number in 1...20 { #expect(await files.put("k", "\(number)")) }
        await files.run(milliseconds: 2_000)
        for number in 2...3 { fleet.kill(fleet[number]) }
        fleet.heal()
        await files.run(milliseconds: 2_000)
        _ = try fleet[1].kernel.shrink(name)
        #expect(await files.run { fleet.leader(of: "c") == 1 })
        #expect(await files.put("k", "alone"))

        await files.snapshot(on: 1)
        #expect(fleet.server("c", on: 1)?.log.floor != nil)
        fleet.kill(fleet[1])
        try await files.restart(1)
        #expect(await files.run { fleet.leader(of: "c") == 1 })
        for number in 2...3 { try await files.restart(number) }
        await files.run(milliseconds: 5_000)

        #expect(fleet.server("c", on: 2) == nil && fleet.server("c", on: 3) == nil, "the cluster has two histories")
        #expect(fleet.leader(of: "c") == 1)
        #expect(fleet.server("c", on: 1)?.failure == nil)
        let value = await files.get("k", on: 1, .consistent)
        #expect(value == "alone")
    }
}

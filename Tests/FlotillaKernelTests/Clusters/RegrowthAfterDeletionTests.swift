import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a cluster that was deleted on two of its three nodes, both of which crash before the third node learns of the
/// deletion. The third member continues alone after a shrink, and the other nodes then return.
@Suite struct RegrowthAfterDeletionTests {
    private let fleet: KernelFleet
    private let files: FleetFiles
    private let name: ClusterName

    init() async throws {
        var configuration = KernelConfiguration()
        configuration.deletionMemory = .seconds(2)
        configuration.deletionsMin = 0
        fleet = try KernelFleet(3, configuration: configuration)
        files = try await FleetFiles(fleet)
        name = try ClusterName("c")
        try fleet.start("c", on: [1, 2, 3])
        if fleet.leader(of: "c") == 1 {
            let server = try #require(fleet.server("c", on: 1))
            fleet[1].kernel.transferLeadership(of: server, to: try #require(fleet.server("c", on: 2)).uid)
            #expect(fleet.run { fleet.leader(of: "c") == 2 })
        }
        let leader = try #require(fleet.leader(of: "c"))
        for number in 2...3 { fleet.cut(fleet[1], fleet[number]) }
        for sum in 1...20 as ClosedRange<Int64> { #expect(try fleet.add(1, at: leader) == sum) }
        _ = try fleet[leader].kernel.deleteCluster(named: name).get()
        #expect(await files.run { (2...3).allSatisfy { fleet.server("c", on: $0) == nil } })
        for number in 2...3 { fleet.kill(fleet[number]) }
        fleet.heal()
        fleet.run(milliseconds: 2_000)
        _ = try fleet[1].kernel.shrink(name)
        #expect(fleet.run { fleet.leader(of: "c") == 1 })
        #expect(try fleet.add(100, at: 1) == 100)
        for number in 2...3 { try await files.restart(number) }
        await files.run(milliseconds: 3_000)
        #expect(fleet.leader(of: "c") == 1)
    }

    /// Operators normally add members again after a shrink, possibly on the nodes that have recorded the deletion.
    @Test func `adding a member on a node with a tombstone does not delete the surviving member`() async throws {
        _ = try fleet[1].kernel.addMember(to: name, on: fleet[2].name, role: .nonVoter).get()
        await files.run(milliseconds: 3_000)
        #expect(fleet.server("c", on: 1) != nil, "100 was acknowledged, and nobody has deleted this cluster")
    }

    @Test func `a deletion that a node never acknowledges does not block discarding later tombstones`() async throws {
        try fleet.start("d", on: [2, 3])
        let leader = try #require(fleet.leader(of: "d"))
        _ = try fleet[leader].kernel.deleteCluster(named: ClusterName("d")).get()
        #expect(await files.run(atMost: 60_000) { fleet[2].kernel.deletions.count <= 1 })
    }
}

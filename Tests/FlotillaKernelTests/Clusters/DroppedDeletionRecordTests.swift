import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests nodes that had to discard tombstones before all nodes had acknowledged the deletions.
@Suite struct DroppedDeletionRecordTests {
    private func delete(_ name: String, _ fleet: KernelFleet, _ files: FleetFiles) async throws {
        let leader = try #require(fleet.leader(of: name))
        _ = try fleet[leader].kernel.deleteCluster(named: ClusterName(name)).get()
        await files.run(milliseconds: 100)
    }

    /// One node is down, so tombstones are discarded unacknowledged. The clocks of nodes 2 and 3 are ahead by more than
    /// the interval between two deletions.
    @Test func `a node that discarded unacknowledged tombstones still hosts new clusters`() async throws {
        var configuration = KernelConfiguration()
        configuration.deletionsMax = 4
        configuration.deletionMemory = .seconds(2)
        let fleet = try KernelFleet(4, configuration: configuration)
        let files = try await FleetFiles(fleet)
        for number in 2...3 { fleet.clockLeads[fleet[number].name] = .seconds(5) }
        // Wait until the nodes have accepted their clock jumps.
        fleet.run(milliseconds: 12_000)
        fleet.kill(fleet[4])
        for number in 1...8 {
            try fleet.start("d\(number)", on: [2, 3])
            try await delete("d\(number)", fleet, files)
        }
        await files.run(milliseconds: 1_100)
        #expect(fleet[2].kernel.deletions.droppedAt > 0)
        #expect(try fleet.start("c", on: [1, 2, 3]).notStarted.isEmpty)
    }

    @Test func `a member that outlives its tombstones is rejected, and blocks its name until deleted`() async throws {
        var configuration = KernelConfiguration()
        configuration.deletionsMax = 4
        let fleet = try KernelFleet(3, configuration: configuration)
        let files = try await FleetFiles(fleet)
        let old = try fleet.start("c", on: [1, 2, 3])
        fleet.kill(fleet[3])
        try await delete("c", fleet, files)
        for number in 1...8 {
            try fleet.start("d\(number)", on: [1, 2])
            try await delete("d\(number)", fleet, files)
        }
        await files.run(milliseconds: 2_000)
        try await files.restart(3)
        await files.run(milliseconds: 3_000)
        let reasons = fleet[3].events.compactMap { event -> String? in
            guard case .memberRefused(_, _, let reason) = event else { return nil }
            return reason
        }
        #expect(reasons.count == 2, "each of the other nodes refuses")
        for reason in reasons {
            #expect(reason.hasPrefix("cluster c may have been deleted"))
            #expect(reason.hasSuffix("(flotilla server delete)"))
        }
        #expect(fleet.server("c", on: 1) == nil && fleet.server("c", on: 2) == nil)

        let held = try fleet.tryStart(id: 1, on: [1, 2, 3], .named)?.failure
        #expect(held?.code == .clusterExists && held?.message.hasSuffix("(flotilla server delete c@n3)") == true)
        let taken = fleet[3].kernel.nameIsTaken(by: try #require(fleet.server("c", on: 3)))
        #expect(taken.code == .clusterExists && taken.message.hasSuffix("(flotilla server delete)"))
        #expect(fleet.server("c", on: 3)?.creation.clusterID == old.cluster)
        try fleet[3].kernel.deleteServer(of: ClusterName("c"))
        #expect(try fleet.start("c", on: [1, 2, 3]).notStarted.isEmpty)
    }
}

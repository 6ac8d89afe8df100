import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests the limit on tombstones while a node is down and cannot acknowledge deletions.
@Suite struct DeletionRecordLimitTests {
    @Test func `the number of tombstones stays within its limit while a node is down`() async throws {
        var configuration = KernelConfiguration()
        configuration.deletionMemory = .seconds(2)
        configuration.deletionsMax = 4
        configuration.deletionsMin = 0
        let fleet = try KernelFleet(2, configuration: configuration)
        let files = try await FleetFiles(fleet)
        fleet.run(milliseconds: 500)
        fleet.kill(fleet[2])
        for number in 1...8 {
            try fleet.start("d\(number)", on: [1])
            _ = try fleet[1].kernel.deleteCluster(named: try ClusterName("d\(number)")).get()
            await files.run(milliseconds: 100)
        }
        let peer = try #require(fleet[1].kernel.peersByID[fleet[2].id])
        await files.run(milliseconds: 1_000)
        #expect(fleet[1].kernel.deletions.count == 4)
        try fleet.restart(fleet[2])
        #expect(await files.run { fleet[1].kernel.deletions.count == 0 }, "it has answered for all")
        #expect(peer.fleet.deletions.heard == fleet[1].kernel.deletions.nextNumber)
    }
}

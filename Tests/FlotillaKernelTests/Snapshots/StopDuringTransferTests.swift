import FlotillaConsensus
import FlotillaMachines
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests stopping a member that has received a snapshot's file, which may be large, and still waits for the entries
/// that the snapshot references.
@Suite struct StopDuringTransferTests {
    @Test func `stopping a member removes its partially received snapshot`() async throws {
        var configuration = KernelConfiguration()
        configuration.logTail = 0
        let fleet = try KernelFleet(3, configuration: configuration)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        let files = try await FleetFiles(fleet)
        let leader = try #require(fleet.leader(of: "c"))
        let behind = leader % 3 + 1
        let server = try #require(fleet.server("c", on: behind))
        await files.run(milliseconds: 500)
        for other in 1...3 where other != behind { fleet.cut(fleet[behind], fleet[other]) }
        #expect(await files.put("k", "value"))
        for other in 1...3 where other != behind { await files.snapshot(on: other) }
        files.holds = { if case .readChunk(_, _, .entries) = $0.work { true } else { false } }
        fleet.heal()
        #expect(await files.run { files.heldReads > 0 })
        let begun = files.names(of: server.uid, on: behind).filter(SnapshotFormat.isUnfinished)
        #expect(begun.count == 1)

        #expect(fleet[behind].kernel.stopServer(of: server.creation.clusterName) == nil)
        await files.run(milliseconds: 100)
        let left = files.names(of: server.uid, on: behind).filter(SnapshotFormat.isUnfinished)
        #expect(left == [])
    }
}

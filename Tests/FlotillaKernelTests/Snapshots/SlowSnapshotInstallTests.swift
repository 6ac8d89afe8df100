import FlotillaConsensus
import FlotillaLog
import FlotillaMachines
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests a follower that is slow to install a snapshot, for example because the state is large or the disk is busy.
@Suite(.serialized) struct SlowSnapshotInstallTests {
    private let fleet: KernelFleet
    private let files: FleetFiles
    private let leader: Int
    private let behind: Int

    init() async throws {
        var configuration = KernelConfiguration()
        configuration.logTail = 0
        fleet = try KernelFleet(3, configuration: configuration)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        files = try await FleetFiles(fleet)
        leader = try #require(fleet.leader(of: "c"))
        behind = leader % 3 + 1
        await files.run(milliseconds: 500)
        for other in 1...3 where other != behind { fleet.cut(fleet[behind], fleet[other]) }
        for number in 0..<5 { #expect(await files.put("k\(number)", String(repeating: "x", count: 200_000))) }
        for other in 1...3 where other != behind { await files.snapshot(on: other) }
    }

    @Test func `a slow follower needs only one snapshot, even if the leader takes newer snapshots`() async throws {
        files.duration = { if case .restore = $0.work { 10_000 } else { 0 } }
        fleet.heal()
        for second in 0..<20 {
            for number in 0..<10 { #expect(await files.put("k", "\(second) \(number)")) }
            await files.snapshot(on: leader)
            await files.run(milliseconds: 900)
        }
        let server = try #require(fleet.server("c", on: behind))
        #expect(server.counters.snapshotsInstalled == 1)
        #expect(server.applied == fleet.server("c", on: leader)?.applied)
        // After the follower has caught up, the leader must end the transfer and stop retaining entries for it.
        await files.run(milliseconds: 5_000)
        #expect(fleet.server("c", on: leader)?.log.isTransferring == false)
    }

    @Test func `a fully received snapshot is not requested again during a slow restore`() async throws {
        files.duration = { if case .restore = $0.work { 20_000 } else { 0 } }
        fleet.heal()
        #expect(await files.run { fleet.server("c", on: behind)?.log.work.isInstalling == true })
        let requests = { fleet[behind].sentToPeers.count { $0 == .snapshotRequest } }
        let first = requests()
        await files.run(milliseconds: 25_000)
        #expect(fleet.server("c", on: behind)?.applied == fleet.server("c", on: leader)?.applied)
        #expect(requests() == first)
    }

    @Test func `a snapshot transfer continues even if writing each chunk takes seconds`() async throws {
        files.duration = { if case .writeChunk = $0.work { 3_500 } else { 0 } }
        fleet.heal()
        for round in 0..<4 {
            await files.run(milliseconds: 10_000)
            #expect(await files.put("k", "\(round)"))
            await files.snapshot(on: leader)
        }
        #expect(fleet.server("c", on: behind)?.counters.snapshotsInstalled == 1)
    }
}

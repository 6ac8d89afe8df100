import FlotillaConsensus
import FlotillaLog
import FlotillaMachines
import FlotillaWire
import Synchronization
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests a follower whose disk had no space for snapshots for a while, and has space again.
@Suite(.serialized) struct SnapshotAfterFullDiskTests {
    @Test(arguments: [false, true]) func `a member whose disk was full catches up despite delayed first chunks`(
        wasFull: Bool
    ) async throws {
        var configuration = KernelConfiguration()
        configuration.logTail = 0
        let fleet = try KernelFleet(3, configuration: configuration)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        let files = try await FleetFiles(fleet)
        let leader = try #require(fleet.leader(of: "c"))
        let behind = leader % 3 + 1
        let others = (1...3).filter { $0 != behind }
        let source = try #require(fleet.server("c", on: leader))
        let server = try #require(fleet.server("c", on: behind))
        await files.run(milliseconds: 500)
        for other in others { fleet.cut(fleet[behind], fleet[other]) }
        for number in 0..<5 { #expect(await files.put("k\(number)", String(repeating: "x", count: 20_000))) }
        for other in others { await files.snapshot(on: other) }
        files.disk(behind).isFull.withLock { $0 = wasFull }
        if wasFull {
            fleet.heal()
            for number in 0..<10 {
                #expect(await files.put("k", "\(number)" + String(repeating: "y", count: 20_000)))
                await files.snapshot(on: leader)
                await files.run(milliseconds: 3_000)
            }
            #expect(fleet[behind].kernel.engine.isDataDiskFull)
        }
        files.disk(behind).isFull.withLock { $0 = false }
        let isFirst: (StorageJob) -> Bool = { job in
            if case .readChunk(_, _, .file(offset: 0)) = job.work { true } else { false }
        }
        files.holds = isFirst
        fleet.heal()
        var heldSince: Instant?
        let before = server.counters.snapshotsInstalled
        for second in 0..<120 where server.counters.snapshotsInstalled == before {
            #expect(await files.put("k", "\(second)" + String(repeating: "z", count: 20_000)))
            await files.snapshot(on: leader)
            for _ in 0..<10 {
                await files.run(milliseconds: 100)
                if files.heldReads > 0 { heldSince = heldSince ?? fleet.now }
                guard let since = heldSince, since + .milliseconds(2_500) <= fleet.now else { continue }
                await files.letGo()
                files.holds = isFirst
                heldSince = nil
            }
        }
        #expect(
            server.counters.snapshotsInstalled > before,
            "two minutes later it has none: \(source.log.outgoing)")
    }
}

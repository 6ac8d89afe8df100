import FlotillaConsensus
import FlotillaMachines
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests a restarted member that temporarily cannot read its own snapshot, and meanwhile installs a newer snapshot from
/// another member. The retry of the failed read must not replace the newer state with the older state.
@Suite(.serialized) struct StaleSnapshotRestoreTests {
    @Test(arguments: [0, 1_500]) func `a retried restore never replaces newer state`(restoreTakes: Int) async throws {
        var configuration = KernelConfiguration()
        configuration.logTail = 0
        let fleet = try KernelFleet(3, configuration: configuration)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        let files = try await FleetFiles(fleet)
        let leader = try #require(fleet.leader(of: "c"))
        let behind = leader % 3 + 1
        #expect(await files.put("k", "old"))
        await files.run(milliseconds: 500)
        await files.snapshot(on: behind)
        // Keep the member down while the other members write entries and compact their logs.
        fleet.kill(fleet[behind])
        #expect(await files.put("k", "new"))
        #expect(await files.put("l", "more"))
        for other in 1...3 where other != behind { await files.snapshot(on: other) }

        // Fail the first read of the member's own snapshot, and optionally delay the restore from the received
        // snapshot.
        let uid = try #require(fleet.server("c", on: behind)).uid
        let own = try #require(files.names(of: uid, on: behind).first { $0.hasSuffix(".snap") })
        nonisolated(unsafe) var refusals = 0
        try await files.restart(behind)
        files.disk(behind).refuse { path in
            guard path.hasSuffix(own), refusals < 1 else { return nil }
            refusals += 1
            return 5
        }
        files.duration = {
            if case .restore(let file, _) = $0.work, !file.path.hasSuffix(own) { restoreTakes } else { 0 }
        }
        await files.run(milliseconds: 4_000)
        let server = try #require(fleet.server("c", on: behind))
        #expect(server.counters.failedReads == 1)
        #expect(await files.get("k", on: behind) == "new")
        #expect(await files.get("l", on: behind) == "more")

        // Make the member leader, and check that a linearizable query returns the newer state.
        let source = try #require(fleet.server("c", on: leader))
        fleet[leader].kernel.transferLeadership(of: source, to: uid)
        await files.run(milliseconds: 3_000)
        let now = try #require(fleet.leader(of: "c"))
        let answer = await files.get("l", on: now, .consistent)
        #expect(now == behind && answer == "more")
    }
}

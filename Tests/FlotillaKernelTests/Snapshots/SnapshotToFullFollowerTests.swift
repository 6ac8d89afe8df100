import FlotillaConsensus
import FlotillaMachines
import FlotillaWire
import Synchronization
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests a follower that needs a snapshot but has no disk space for it, while the other members keep working.
@Suite struct SnapshotToFullFollowerTests {
    @Test func `the leader compacts its log even if a follower has no space for a snapshot`() async throws {
        var configuration = KernelConfiguration()
        configuration.logTail = 0
        let fleet = try KernelFleet(3, configuration: configuration)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        let files = try await FleetFiles(fleet)
        let leader = try #require(fleet.leader(of: "c"))
        let behind = leader % 3 + 1
        await files.run(milliseconds: 500)
        for other in 1...3 where other != behind { fleet.cut(fleet[behind], fleet[other]) }
        for number in 0..<5 { #expect(await files.put("k\(number)", String(repeating: "x", count: 20_000))) }
        for other in 1...3 where other != behind { await files.snapshot(on: other) }
        files.disk(behind).isFull.withLock { $0 = true }
        fleet.heal()
        await files.run(milliseconds: 5_000)
        let server = try #require(fleet.server("c", on: leader))
        let first = server.core.logTerms.baseIndex
        for second in 0..<30 {
            for number in 0..<5 { #expect(await files.put("k", "\(second) \(number)")) }
            await files.snapshot(on: leader)
            await files.run(milliseconds: 1_000)
        }
        #expect(fleet.leader(of: "c") == leader)
        #expect(server.core.logTerms.baseIndex > first)
    }
}

import FlotillaConsensus
import FlotillaLog
import FlotillaMachines
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests queries to a lagging member while the member installs a snapshot.
@Suite struct QueryDuringSnapshotInstallTests {
    @Test func `a member that installs a snapshot answers from its old state, or is busy`() async throws {
        var configuration = KernelConfiguration()
        configuration.logTail = 0
        configuration.flushBytes = 1
        let fleet = try KernelFleet(3, configuration: configuration)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        let files = try await FleetFiles(fleet)
        let leader = try #require(fleet.leader(of: "c"))
        let behind = leader % 3 + 1
        #expect(await files.put("k", "old"))
        #expect(await files.put("l", "stays"))
        await files.run(milliseconds: 500)
        let server = try #require(fleet.server("c", on: behind))
        // Flush the lagging member's entries to segments, as happens when a write-ahead log file is full.
        fleet[behind].kernel.engine.logs.flush(server, through: server.core.durableIndex)
        await files.run(milliseconds: 100)
        for other in 1...3 where other != behind { fleet.cut(fleet[behind], fleet[other]) }
        #expect(await files.put("k", "new"))
        for other in 1...3 where other != behind { await files.snapshot(on: other) }
        // Make the restore from the snapshot take two seconds.
        files.duration = { if case .restore = $0.work { 2_000 } else { 0 } }
        fleet.heal()
        var answers: [String] = []
        for _ in 0..<40 {
            let answer = "k: \(await files.get("k", on: behind)), l: \(await files.get("l", on: behind))"
            if answers.last != answer { answers.append(answer) }
            await files.run(milliseconds: 100)
        }
        #expect(!answers.contains { $0.contains("neither in memory nor on disk") })
        #expect(answers.last == "k: new, l: stays")
    }
}

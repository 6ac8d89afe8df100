import FlotillaConsensus
import FlotillaLog
import FlotillaMachines
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests a query that reads a value of the old state while the member restores a snapshot. The value's entry has been
/// removed, and the read finishes only after the new state is installed.
@Suite struct QueryOvertakenBySnapshotTests {
    @Test func `a query whose entry is removed while it is read is answered from the newer state`() async throws {
        var configuration = KernelConfiguration()
        configuration.logTail = 0
        configuration.flushBytes = 1
        let fleet = try KernelFleet(3, configuration: configuration)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        let files = try await FleetFiles(fleet)
        let leader = try #require(fleet.leader(of: "c"))
        let behind = leader % 3 + 1
        #expect(await files.put("k", "old"))
        await files.run(milliseconds: 500)
        let server = try #require(fleet.server("c", on: behind))
        fleet[behind].kernel.engine.logs.flush(server, through: server.core.durableIndex)
        await files.run(milliseconds: 100)
        for other in 1...3 where other != behind { fleet.cut(fleet[behind], fleet[other]) }
        #expect(await files.put("k", "new"))
        for other in 1...3 where other != behind { await files.snapshot(on: other) }
        files.duration = { if case .restore = $0.work { 1_000 } else { 0 } }
        files.holds = { if case .lookUp = $0.work { true } else { false } }
        fleet.heal()
        #expect(await files.run { server.log.work.isInstalling })
        let client = try #require(files.ask(for: "k", on: behind))
        #expect(await files.run { files.heldReads == 1 })
        #expect(await files.run { !server.log.work.isInstalling })
        await files.letGo()
        #expect(await files.answer(to: client) == "new")
    }
}

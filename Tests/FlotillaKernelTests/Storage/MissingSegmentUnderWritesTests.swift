import FlotillaConsensus
import FlotillaLog
import FlotillaMachines
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests the repair of a missing segment under constant writes, so that commands are applied while a query reads its
/// entry.
@Suite struct MissingSegmentUnderWritesTests {
    @Test(arguments: [false, true]) func `a missing value is fetched despite writes`(isBusy: Bool) async throws {
        var configuration = KernelConfiguration()
        configuration.logTail = 0
        let fleet = try KernelFleet(3, configuration: configuration)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        let files = try await FleetFiles(fleet)
        let leader = try #require(fleet.leader(of: "c"))
        let hurt = leader % 3 + 1
        #expect(await files.put("k", "value"))
        await files.run(milliseconds: 500)
        let server = try #require(fleet.server("c", on: hurt))
        fleet[hurt].kernel.engine.logs.flush(server, through: server.core.durableIndex)
        await files.run(milliseconds: 100)
        await files.snapshot(on: hurt)
        fleet.kill(fleet[hurt])
        for name in files.names(of: server.uid, on: hurt) where name.hasSuffix(".seg") {
            files.discard(name, of: server.uid, on: hurt)
        }
        files.forgetEntries(through: server.core.durableIndex, of: server.uid, on: hurt)
        try await files.restart(hurt)
        await files.run(milliseconds: 2_000)
        var answers: [String] = []
        for _ in 0..<12 where answers.last != "value" {
            files.holds = { if case .lookUp = $0.work { true } else { false } }
            let client = try #require(files.ask(for: "k", on: hurt))
            for round in 0..<8 {
                guard await files.run(atMost: 50, until: { files.heldReads > 0 }) else { break }
                if isBusy {
                    #expect(await files.put("x", "\(round)"))
                    await files.run(milliseconds: 20)
                }
                await files.letGo()
                files.holds = { if case .lookUp = $0.work { true } else { false } }
            }
            answers.append(await files.answer(to: client))
            await files.letGo()
            await files.run(milliseconds: 500)
        }
        #expect(answers.last == "value")
    }
}

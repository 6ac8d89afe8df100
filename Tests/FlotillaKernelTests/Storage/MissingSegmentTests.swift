import FlotillaConsensus
import FlotillaLog
import FlotillaMachines
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests a segment with a live value that is missing or corrupted when a node starts.
@Suite(.serialized) struct MissingSegmentTests {
    @Test(arguments: [false, true]) func `values of a missing segment are fetched from the other members`(
        isGone: Bool
    ) async throws {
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
            if isGone {
                files.discard(name, of: server.uid, on: hurt)
            } else {
                files.flipBit(ofEntry: "value", of: server.uid, on: hurt)
            }
        }
        // Remove the entries from the write-ahead log too, as if their files had been released long ago.
        files.forgetEntries(through: server.core.durableIndex, of: server.uid, on: hurt)
        try await files.restart(hurt)
        var answers: [String] = []
        for _ in 0..<30 {
            await files.run(milliseconds: 500)
            let answer = await files.get("k", on: hurt)
            if answers.last != answer { answers.append(answer) }
        }
        #expect(answers.last == "value")
    }
}

import FlotillaConsensus
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import Testing

@testable import FlotillaKernel
@testable import FlotillaStorage

/// One value of a store is damaged on all members.
@Suite(.serialized) struct QueryOfLostValueTests {
    @Test func `clients are told to write that value again, and can read the others`() async throws {
        var configuration = KernelConfiguration()
        configuration.logTail = 0
        let fleet = try KernelFleet(3, configuration: configuration)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        let files = try await FleetFiles(fleet)
        #expect(await files.put("a", "first value"))
        #expect(await files.put("b", "second value"))
        await files.run(milliseconds: 500)
        for number in 1...3 {
            let server = try #require(fleet.server("c", on: number))
            fleet[number].kernel.startFlush(of: server, through: server.core.durableIndex)
            await files.snapshot(on: number)
        }
        await files.run(milliseconds: 1_000)
        for number in 1...3 {
            files.flipBit(ofEntry: "first value", of: try #require(fleet.server("c", on: number)).uid, on: number)
        }
        #expect(await files.get("a", on: 1).contains("fetched from the other members"))
        await files.run(milliseconds: 15_000)
        #expect(await files.get("a", on: 1).contains("write its value again"))
        #expect(await files.get("b", on: 1) == "second value")
        // One job reads for the queries of a turn, and it fails as a whole.
        let server = try #require(fleet.server("c", on: 1))
        let clients = ["a", "b"].map { (key: $0, client: fleet.client(of: fleet[1])) }
        for (key, client) in clients { files.sendQuery(for: key, from: client, to: server, .local) }
        #expect(await files.answer(to: clients[0].client).contains("write its value again"))
        #expect(await files.answer(to: clients[1].client).contains("fetched from the other members"))
        #expect(await files.put("a", "new"))
        await files.run(milliseconds: 500)
        #expect(await files.get("a", on: 1) == "new")
    }
}

import FlotillaConsensus
import FlotillaLog
import FlotillaMachines
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests a leader whose disk fails with `EIO` when a value is read, which is how disks report nearly all corruption.
/// The other members have the value.
@Suite(.serialized) struct BadSectorRepairTests {
    @Test(arguments: [false, true]) func `a value that one disk can't read is fetched from the other members`(
        isRefused: Bool
    ) async throws {
        var configuration = KernelConfiguration()
        configuration.logTail = 0
        let fleet = try KernelFleet(3, configuration: configuration)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        let files = try await FleetFiles(fleet)
        let leader = try #require(fleet.leader(of: "c"))
        #expect(await files.put("k", "value"))
        await files.run(milliseconds: 500)
        let server = try #require(fleet.server("c", on: leader))
        fleet[leader].kernel.engine.logs.flush(server, through: server.core.durableIndex)
        await files.run(milliseconds: 500)
        if isRefused {
            let corrupted = files.names(of: server.uid, on: leader).filter { $0.hasSuffix(".seg") }
            files.disk(leader).refuse { path in corrupted.contains { path.hasSuffix($0) } ? 5 : nil }
        } else {
            files.flipBit(ofEntry: "value", of: server.uid, on: leader)
        }
        var answers: [String] = []
        for second in 0..<60 {
            let answer = await files.get("k", on: leader, .consistent)
            if answers.last?.hasSuffix(answer) != true { answers.append("second \(second): \(answer)") }
            await files.run(milliseconds: 1_000)
        }
        #expect(answers.last?.hasSuffix(": value") == true)
    }
}

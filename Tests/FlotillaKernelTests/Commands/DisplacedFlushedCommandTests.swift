import FlotillaConsensus
import FlotillaLog
import FlotillaMachines
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests a leader that cannot read the entries that it must apply, flushes its memory table, is partitioned, and then
/// has its commands overwritten by a new leader.
@Suite struct DisplacedFlushedCommandTests {
    @Test func `overwritten commands are rejected without a crash even after they were flushed`() async throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        let files = try await FleetFiles(fleet)
        for number in 0..<5 { #expect(await files.put("k\(number)", "value")) }
        await files.run(milliseconds: 1_500)
        let before = try #require(fleet.server("c", on: 1))
        fleet[1].kernel.engine.logs.flush(before, through: before.core.durableIndex)
        await files.run(milliseconds: 100)
        for number in 1...3 { fleet.kill(fleet[number]) }

        try await files.restart(1)
        // Simulate a bad sector by failing all access to segment files with an I/O error.
        files.disk(1).refuse { $0.hasSuffix(".seg") ? 5 : nil }
        try await files.restart(2)
        fleet[1].kernel.triggerElection(of: try #require(fleet.server("c", on: 1)))
        let leads = await files.run { fleet.server("c", on: 1)?.core.role == .leader }
        #expect(leads)
        fleet.cut(fleet[1], fleet[2])
        let server = try #require(fleet.server("c", on: 1))
        let client = fleet.client(of: fleet[1])
        var command = ByteBuffer()
        KeyValue.Command.put(KeyValue.Key("k"), ByteBuffer(string: "never committed"), ifIndex: nil).encode(
            into: &command)
        let numbers = client.submit([command, command, command], to: server.uid)
        await files.run(milliseconds: 100)
        #expect(client.rejection(numbers[0]) == nil, "taken in")
        // Flush the entries, as happens when a write-ahead log file is full or memory is low.
        fleet[1].kernel.engine.logs.flush(server, through: server.core.durableIndex)
        await files.run(milliseconds: 100)

        try await files.restart(3)
        fleet.cut(fleet[1], fleet[3])
        #expect(
            await files.run { [2, 3].contains { fleet.server("c", on: $0)?.core.role == .leader } })
        await files.run(milliseconds: 1_000)
        fleet.heal()
        await files.run(milliseconds: 3_000)
        #expect(client.rejection(numbers[0])?.code == .overwritten)
    }
}

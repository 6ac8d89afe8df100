import FlotillaConsensus
import FlotillaMachine
import FlotillaMachines
import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

@Suite struct UnappliedBacklogTests {
    @Test func `a slow state machine's backlog leaves memory, and is applied from segments`() async throws {
        var machines = MachineRegistry.shipped
        machines.register(KeyValue.self, as: "tenant")
        var configuration = KernelConfiguration()
        configuration.memoryTableBytes = 4 << 20
        configuration.appendWindowBytes = (8 << 20)...(8 << 20)
        let fleet = try KernelFleet(1, machines: machines, configuration: configuration)
        let files = try await FleetFiles(fleet)
        try fleet.start("c", machine: "tenant", on: [1])
        let (server, client) = (try #require(fleet.server("c", on: 1)), fleet.client(of: fleet[1]))
        let commands = (0..<40).map { number in
            var command = ByteBuffer()
            let value = ByteBuffer(repeating: UInt8(number), count: 64 << 10)
            KeyValue.Command.put(KeyValue.Key("k\(number)"), value, ifIndex: nil).encode(into: &command)
            return command
        }
        fleet[1].hasPromptDisk = false
        let numbers = client.submit(commands, to: server.uid)
        // After a step of a minute beside other work, the member must pause for a minute.
        fleet[1].kernel.engine.budget.charge(1, to: .node, now: fleet.now)
        fleet[1].kernel.engine.budget.charge(60_000_000_000, to: server.flow, now: fleet.now)
        fleet[1].hasPromptDisk = true
        fleet.sync(fleet[1])
        #expect(await files.run { server.table.firstIndex > server.applied.next })
        fleet[1].kernel.engine.budget.endRestIfDue(at: fleet.now + .seconds(61))
        #expect(await files.run { numbers.allSatisfy { client.results[$0] != nil } })
        #expect(server.failure == nil && server.counters.entriesFetched > 0)
    }
}

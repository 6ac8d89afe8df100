import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests stopping a halted member that has stored many more entries than it has applied.
@Suite struct StoppedServerMemoryTests {
    @Test func `a stopped member releases flushed entries from memory, and can start again`() async throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        let files = try await FleetFiles(fleet)
        let leader = try #require(fleet.leader(of: "c"))
        let number = leader % 3 + 1
        let kernel = fleet[number].kernel
        let halted = try #require(fleet.server("c", on: number))
        kernel.engine.halt(halted, .init(index: halted.applied.next, message: "it has failed"))
        let value = String(repeating: "v", count: 10_000)
        for key in 0..<10 { #expect(await files.put("k\(key)", value)) }
        let leading = try #require(fleet.server("c", on: leader))
        #expect(await files.run { halted.core.commitIndex == leading.core.lastIndex })

        let name = halted.creation.clusterName
        #expect(kernel.stopServer(of: name) == nil)
        let stopped = try #require(kernel.servers[stopped: name])
        kernel.engine.logs.flush(stopped, through: stopped.core.lastIndex)
        #expect(await files.run { stopped.log.flushed == stopped.core.lastIndex })
        #expect(kernel.engine.bytesInMemory == 0)
        #expect(kernel.startServer(of: name) == nil)
        #expect(await files.run { fleet.server("c", on: number)?.applied == leading.core.lastIndex })
        #expect(await files.get("k9", on: number) == value)
    }
}

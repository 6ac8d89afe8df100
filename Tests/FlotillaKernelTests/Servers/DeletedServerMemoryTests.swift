import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a client that stays connected after the member to which it sent commands is deleted or stopped.
@Suite struct DeletedServerMemoryTests {
    @Test(arguments: [false, true])
    func `a client's connection does not retain a deleted or stopped member`(isStopped: Bool) throws {
        let fleet = try KernelFleet(1)
        let name = try ClusterName("c")
        try fleet.start("c", on: [1])
        let server = try #require(fleet.server("c", on: 1))
        let client = fleet.client(of: fleet[1])
        #expect(client.number(client.add(1, to: server.uid)[0]) == 1)
        let kernel = fleet[1].kernel
        #expect(kernel.engine.links.all.contains { $0.lastServer === server }, "not as planned")
        if isStopped { #expect(kernel.stopServer(of: name) == nil) } else { try kernel.deleteServer(of: name) }
        fleet.run(milliseconds: 100)
        #expect(!kernel.engine.links.all.contains { $0.lastServer === server })
    }
}

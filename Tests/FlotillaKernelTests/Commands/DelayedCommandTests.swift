import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaKernel

/// A client writes faster than the leader's disk.
@Suite struct DelayedCommandTests {
    private let fleet: KernelFleet
    private let server: HostedServer
    private let client: TestClient
    private let numbers: [UInt64]

    init() throws {
        fleet = try KernelFleet(1)
        try fleet.start("c", machine: "kv", on: [1])
        server = try #require(fleet.server("c", on: 1))
        client = fleet.client(of: fleet[1])
        fleet[1].hasPromptDisk = false
        numbers = [5 << 20, 5 << 20, 1 << 20, 10].flatMap { [client, server] in client.put(ofBytes: $0, to: server.uid)
        }
    }

    @Test func `commands wait for the disk, and keep their order`() {
        #expect(server.delayed.count == 2)
        fleet[1].hasPromptDisk = true
        fleet.sync(fleet[1])
        fleet.settle()
        #expect(numbers.map { client.results[$0]?.index } == [2, 3, 4, 5])
        #expect(client.link.flatMap { fleet[1].kernel.links[$0] }?.openCommandBytes == 0)
    }

    @Test func `they are rejected when the node stops`() {
        fleet[1].kernel.stop()
        fleet.settle()
        #expect(numbers.map { client.rejections[$0]?.code } == [nil, nil, .shuttingDown, .shuttingDown])
    }
}

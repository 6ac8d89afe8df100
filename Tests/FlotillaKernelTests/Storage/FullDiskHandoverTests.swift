import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a node whose write-ahead log cannot write its records because the disk is full.
@Suite struct FullDiskHandoverTests {
    @Test func `a node with a full disk transfers leadership, and catches up when it has space again`() throws {
        let fleet = try KernelFleet(3)
        fleet.run(milliseconds: 50)
        try fleet.start("c", on: [1, 2, 3])
        let full = try #require(fleet.leader(of: "c"))
        let node = fleet[full]
        let server = try #require(fleet.server("c", on: full))
        let client = fleet.client(of: node)
        node.hasPromptDisk = false
        let number = client.add(1, to: server.uid)[0]
        fleet.settle()
        // Report the full disk every second, as the real write-ahead log does.
        node.status.diskFull = true
        for _ in 0..<15 {
            node.kernel.walCompleted([], status: node.status)
            fleet.run(milliseconds: 1_000)
        }
        let leader = try #require(fleet.leader(of: "c"))
        #expect(leader != full && node.failure == nil)
        #expect(client.number(number) == 1, "the others have it on their disks")
        #expect(try fleet.add(5, at: leader) == 6)
        #expect(node.events.contains { if case .engine(.outOfRoom) = $0 { true } else { false } })
        node.hasPromptDisk = true
        node.status.diskFull = false
        fleet.sync(node)
        #expect(fleet.run { server.applied == fleet.server("c", on: leader)?.applied })
        #expect(fleet.run { node.events.contains { if case .engine(.roomAgain) = $0 { true } else { false } } })
    }
}

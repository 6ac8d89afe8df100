import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests shrinks of a five-member cluster in which only two members are still running, and are connected to each other.
@Suite struct ShrinkRaceTests {
    private let fleet: KernelFleet
    private let name: ClusterName

    init() throws {
        name = try ClusterName("c")
        fleet = try KernelFleet(5)
        try fleet.start("c", on: [1, 2, 3, 4, 5])
        let leader = try #require(fleet.leader(of: "c"))
        let server = try #require(fleet.server("c", on: leader))
        let client = fleet.client(of: fleet[leader])
        #expect(client.number(client.add(1, to: server.uid)[0]) == 1)
        fleet.run(milliseconds: 2_000)
        for number in 3...5 { fleet.kill(fleet[number]) }
        fleet.run(milliseconds: 2_000)
        #expect(fleet.leader(of: "c") == nil)
    }

    @Test func `a shrink that never becomes durable does not quarantine the other member`() throws {
        fleet[1].hasPromptDisk = false
        _ = try fleet[1].kernel.shrink(name)
        fleet.run(milliseconds: 1_000)
        // Kill the node before the shrink is durable, so that the shrink is lost.
        fleet.kill(fleet[1])
        fleet.run(milliseconds: 2_000)
        #expect(fleet.server("c", on: 2) != nil, "the last intact copy was quarantined")
        #expect(throws: Never.self) { _ = try fleet[2].kernel.shrink(name) }
        #expect(fleet.run { fleet.leader(of: "c") == 2 })
    }

    @Test func `a member stopped before its shrink is durable notifies excluded members only afterwards`() throws {
        let node = fleet[1]
        node.hasPromptDisk = false
        _ = try node.kernel.shrink(name)
        fleet.settle()
        #expect(node.kernel.stopServer(of: name) == nil)
        // Reconnect the nodes, because a node sends its exclusion records on each new connection.
        fleet.cut(node, fleet[2])
        fleet.heal()
        #expect(fleet.run { node.kernel.engine.isConnected(to: fleet[2].name) })
        fleet.run(milliseconds: 300)
        #expect(fleet.server("c", on: 2) != nil, "a power failure would leave no intact copy")
        node.hasPromptDisk = true
        fleet.sync(node)
        #expect(fleet.run(atMost: 1_000) { fleet.server("c", on: 2) == nil })
    }

    @Test func `two members that are shrunk at the same time do not quarantine each other`() throws {
        _ = try fleet[1].kernel.shrink(name)
        _ = try fleet[2].kernel.shrink(name)
        fleet.run(milliseconds: 5_000)
        #expect(fleet.leader(of: "c") != nil, "both are lost, and the cluster has no member")
    }
}

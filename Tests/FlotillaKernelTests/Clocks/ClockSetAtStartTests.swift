import FlotillaConsensus
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests hosts that boot together, and whose clocks are corrected while the nodes are starting.
@Suite struct ClockSetAtStartTests {
    @Test(arguments: [1, 3])
    func `a clock that is corrected during startup causes no future timestamps`(count: Int) throws {
        let fleet = try KernelFleet(count)
        try fleet.start("c", on: Array(1...count))
        _ = try fleet.leadOfNewEntry()
        for node in fleet.nodes { fleet.kill(node) }
        for node in fleet.nodes { fleet.clockLeads[node.name] = .seconds(3_600) }
        for node in fleet.nodes { try fleet.restart(node) }
        // Correct the clocks before a leader is elected.
        fleet.clockLeads = [:]
        #expect(fleet.waitForLeader())
        #expect(try fleet.leadOfNewEntry().isNear(.zero))
    }
}

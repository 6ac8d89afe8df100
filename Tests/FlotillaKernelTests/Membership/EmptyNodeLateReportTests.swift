import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests two nodes with empty data directories. Only one node knows that the first of them is empty, and that node's
/// messages are briefly delayed.
@Suite struct EmptyNodeLateReportTests {
    @Test func `no member is rebuilt while two nodes are empty, even if a report of one is delayed`() throws {
        var configuration = KernelConfiguration()
        configuration.rebuildAfter = .seconds(20)
        let fleet = try KernelFleet(5, configuration: configuration)
        fleet.run(milliseconds: 50)
        try fleet.start("c", on: [2, 3, 5])
        try fleet.start("d", on: [1, 4])
        for number in [4, 5] { fleet.kill(fleet[number]) }
        fleet.run(milliseconds: 1_000)
        for number in [4, 5] { try fleet.wipe(fleet[number], as: NodeID(high: 9, low: UInt64(number))) }
        fleet.run(milliseconds: 5_000)

        let witness = fleet[1]
        let down = fleet[2].events.count { if case .engine(.peerDown(witness.name, _)) = $0 { true } else { false } }
        fleet.delay = { from, _ in from === witness ? Duration.milliseconds(1_500) : .zero }
        fleet.run(milliseconds: 3_000)
        fleet.delay = { _, _ in .zero }
        fleet.run(milliseconds: 3_000)
        let since = fleet[2].events.count { if case .engine(.peerDown(witness.name, _)) = $0 { true } else { false } }
        #expect(since > down, "not as planned: no node has missed it")
        #expect(fleet[1].kernel.peersByID[fleet[2].id]?.counters.suspicions == 0, "not as planned: it has noticed that")
        fleet.run(milliseconds: 60_000)
        #expect(fleet.server("c", on: 5) == nil)
    }
}

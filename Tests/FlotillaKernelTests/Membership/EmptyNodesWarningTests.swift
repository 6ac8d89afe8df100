import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests two nodes with empty data directories, when no other node shares clusters with both of them.
@Suite struct EmptyNodesWarningTests {
    @Test func `the warning about empty nodes also names a node that only other nodes have reported`() throws {
        let fleet = try KernelFleet(5)
        fleet.run(milliseconds: 50)
        try fleet.start("c", on: [2, 3, 5])
        try fleet.start("d", on: [1, 4])
        for number in [4, 5] { fleet.kill(fleet[number]) }
        fleet.run(milliseconds: 1_000)
        for number in [4, 5] { try fleet.wipe(fleet[number], as: NodeID(high: 9, low: UInt64(number))) }
        fleet.run(milliseconds: 5_000)
        let last = fleet[2].events.last { if case .nodesAreEmpty = $0 { true } else { false } }
        #expect(last == .nodesAreEmpty([fleet[4].name, fleet[5].name], members: 1, patience: .seconds(600)))
    }
}

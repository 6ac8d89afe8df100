import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests two nodes that restarted before their disks were mounted. An operator stops the first node, mounts its disk
/// and starts it again, and then does the same for the second node.
@Suite struct EmptyNodesMountedInTurnTests {
    private let fleet: KernelFleet
    /// The node IDs that belong to the original data directories, indexed by node number.
    private let disks: [Int: NodeID]

    init() throws {
        var configuration = KernelConfiguration()
        configuration.rebuildAfter = .seconds(20)
        fleet = try KernelFleet(5, configuration: configuration)
        fleet.run(milliseconds: 50)
        try fleet.start("c", on: [1, 2, 3, 4, 5])
        disks = [4: fleet[4].id, 5: fleet[5].id]
        for number in [4, 5] { fleet.kill(fleet[number]) }
        fleet.run(milliseconds: 1_000)
        for number in [4, 5] { try fleet.wipe(fleet[number], as: NodeID(high: 9, low: UInt64(number))) }
        fleet.run(milliseconds: 30_000)
    }

    @Test func `an empty node is not rebuilt while a second empty node is stopped to mount its disk`() throws {
        #expect(fleet.server("c", on: 5) == nil)
        fleet.kill(fleet[4])
        fleet.run(milliseconds: 60_000)
        #expect(fleet.server("c", on: 5) == nil, "both disks may still exist")
    }

    @Test func `the wait before rebuilding an empty node restarts when another empty node has recovered`() throws {
        let old = try #require(fleet.server("c", on: 1)).core.configuration
        fleet.kill(fleet[4])
        fleet.run(milliseconds: 3_000)
        try fleet.restart(fleet[4], as: try #require(disks[4]))
        fleet.run(milliseconds: 10_000)
        fleet.kill(fleet[5])
        fleet.run(milliseconds: 3_000)
        try fleet.restart(fleet[5], as: try #require(disks[5]))
        fleet.run(milliseconds: 5_000)
        #expect(try #require(fleet.server("c", on: 1)).core.configuration == old)
    }
}

import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a node that was offline for longer than `rebuildAfter`, and then starts before its data directory is mounted.
@Suite struct EmptyNodeAfterLongPauseTests {
    @Test func `the wait before a rebuild begins when the empty node comes up, not when it went down`() throws {
        var configuration = KernelConfiguration()
        configuration.rebuildAfter = .seconds(20)
        let fleet = try KernelFleet(3, configuration: configuration)
        fleet.run(milliseconds: 50)
        try fleet.start("c", on: [1, 2, 3])
        fleet.kill(fleet[3])
        fleet.run(milliseconds: 30_000)
        try fleet.wipe(fleet[3], as: NodeID(high: 9, low: 3))
        fleet.run(milliseconds: 15_000)
        #expect(fleet.server("c", on: 3) == nil, "there was no time to mount the disk")
        #expect(fleet.run(atMost: 15_000) { fleet.server("c", on: 3) != nil })
    }
}

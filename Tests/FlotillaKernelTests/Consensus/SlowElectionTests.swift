import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests elections in which the network delay exceeds the election timeouts.
@Suite struct SlowElectionTests {
    /// Two of three members are up, and every message is slow.
    @Test(arguments: [200, 450, 550, 1_000])
    func `a majority elects a leader over slow links`(milliseconds: Int) throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        var slow = 0
        fleet.delay = { _, _ in Duration.milliseconds(slow) }
        while slow < milliseconds {
            slow += 20
            fleet.run(milliseconds: 100)
        }
        fleet.run(milliseconds: 5_000)
        fleet.kill(fleet[fleet.leader(of: "c") ?? 1])
        #expect(fleet.run(atMost: 60_000) { fleet.leader(of: "c") != nil })
    }
}

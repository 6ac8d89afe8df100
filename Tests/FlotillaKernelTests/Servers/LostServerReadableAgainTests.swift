import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests a member whose file cannot be read in three attempts at startup. The member is in the `lost` state only until
/// the node's next start.
@Suite(.serialized) struct LostServerReadableAgainTests {
    /// Node 3 is down. A file on node 1 is unreadable at one start, and readable at the next start.
    @Test(arguments: [false, true])
    func `a member whose files are readable again rejoins its cluster as a voter`(isRefused: Bool) throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        let leader = try #require(fleet.leader(of: "c"))
        let client = fleet.client(of: fleet[leader])
        #expect(client.number(client.add(7, to: try #require(fleet.server("c", on: leader)).uid)[0]) == 7)
        fleet.run(milliseconds: 1_000)
        let uid = try #require(fleet.server("c", on: 1)).uid
        fleet.kill(fleet[3])
        fleet.kill(fleet[1])
        if isRefused {
            try fleet.restart(fleet[1], refusing: uid)
            fleet.run(milliseconds: 3_000)
            #expect(fleet.leader(of: "c") == nil, "one of three is not enough")
            fleet.kill(fleet[1])
        }
        try fleet.restart(fleet[1])
        #expect(fleet.run { fleet.server("c", on: 2)?.core.isUp(uid) == true })
        // Either node could win the election, so trigger an election on node 2 to fix the outcome.
        if let second = fleet.server("c", on: 2) { fleet[2].kernel.engine.step(second, .triggerElection) }
        fleet.run(milliseconds: 60_000)
        let next = try #require(fleet.leader(of: "c"), "two of three are up, and whole")
        let other = fleet.client(of: fleet[next])
        #expect(other.number(other.add(1, to: try #require(fleet.server("c", on: next)).uid)[0]) == 8)
    }
}

import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests a member whose file is unreadable at one start of its node and readable at the next start. In between, another
/// member has failed permanently, which no node has detected yet.
@Suite struct LostServerNeededForMajorityTests {
    /// The other member's node has either just crashed, or has a hung disk, which makes a node exit only after ten
    /// seconds.
    @Test(arguments: [false, true])
    func `a temporarily unreadable member is not replaced while a majority needs it`(isSick: Bool) throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        let leader = try #require(fleet.leader(of: "c"))
        let refused = leader % 3 + 1
        let gone = 6 - leader - refused
        let uid = try #require(fleet.server("c", on: refused)).uid
        let client = fleet.client(of: fleet[leader])
        fleet.run(milliseconds: 1_000)
        if isSick { fleet[gone].hasPromptDisk = false }
        #expect(client.number(client.add(7, to: try #require(fleet.server("c", on: leader)).uid)[0]) == 7)
        fleet.run(milliseconds: 100)

        fleet.kill(fleet[refused])
        if !isSick { fleet.vanish(fleet[gone]) }
        try fleet.restart(fleet[refused], refusing: uid)
        fleet.run(milliseconds: 15_000)
        if isSick {
            #expect(fleet[gone].failure != nil)
            fleet.kill(fleet[gone])
        }
        #expect(
            !fleet[refused].log.contains { if case .serverDeleted(uid, _, _, _) = $0 { true } else { false } },
            "what its disk has was deleted for a member that was never committed")

        // Restart the node with a disk that can read the member's file again.
        fleet.kill(fleet[refused])
        try fleet.restart(fleet[refused])
        fleet.run(milliseconds: 60_000)
        let next = try #require(fleet.leader(of: "c"), "two of three are up, and whole")
        let other = fleet.client(of: fleet[next])
        #expect(other.number(other.add(1, to: try #require(fleet.server("c", on: next)).uid)[0]) == 8)
    }
}

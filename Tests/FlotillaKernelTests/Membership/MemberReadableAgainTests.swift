import FlotillaConsensus
import FlotillaFleet
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a member whose file is unreadable at one start of its node and readable at the next start. In between, the
/// cluster has no leader that could replace the member.
@Suite struct MemberReadableAgainTests {
    @Test func `a member whose files are readable again is not replaced with an empty member`() throws {
        let fleet = try KernelFleet(2)
        try fleet.start("c", on: [1, 2])
        #expect(try fleet.add(7, at: try #require(fleet.leader(of: "c"))) == 7)
        fleet.run(milliseconds: 1_000)
        let first = try #require(fleet.server("c", on: 1))
        let uid = try #require(fleet.server("c", on: 2)).uid
        fleet.kill(fleet[2])
        // Wait until the remaining member has lost leadership, so that it cannot replace the unreadable member.
        fleet.run(milliseconds: 2_000)
        try fleet.restart(fleet[2], refusing: uid)
        fleet.run(milliseconds: 2_000)
        try #require(first.fleet.unusable.lost == [uid], "not as planned")
        fleet.kill(fleet[2])
        fleet.run(milliseconds: 100)

        try fleet.restart(fleet[2])
        #expect(fleet.run { fleet.leader(of: "c") != nil })
        if fleet.leader(of: "c") == 2, let second = fleet.server("c", on: 2) {
            fleet[2].kernel.transferLeadership(of: second, to: first.uid)
        }
        // Node 1 must be leader, because only node 1 has received the report that the other member was `lost`.
        #expect(fleet.run { fleet.leader(of: "c") == 1 })
        fleet.run(milliseconds: 5_000)
        #expect(first.core.configuration.member(uid) != nil, "one of two copies is thrown away")
        #expect(fleet.server("c", on: 2)?.uid == uid)
        #expect(try fleet.add(1, at: 1) == 8)
    }
}

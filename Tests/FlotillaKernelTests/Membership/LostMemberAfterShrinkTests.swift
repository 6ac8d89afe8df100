import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a cluster that was shrunk to one member and has grown to three members again, after which one member's data is
/// corrupted.
@Suite struct LostMemberAfterShrinkTests {
    /// Both nodes under test hold records of the exclusion: node 1 performed the shrink, and node 2 forwarded the news.
    @Test(arguments: [1, 2]) func `a lost member is replaced even after an earlier shrink`(hurt: Int) throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        fleet.run(milliseconds: 2_000)
        for number in 2...3 { fleet.kill(fleet[number]) }
        fleet.run(milliseconds: 2_000)
        _ = try fleet[1].kernel.shrink(ClusterName("c"))
        #expect(fleet.run { fleet.leader(of: "c") == 1 })
        for number in 2...3 { try fleet.restart(fleet[number]) }
        #expect(fleet.run { fleet.server("c", on: 2) == nil && fleet.server("c", on: 3) == nil })

        let leader = try #require(fleet.server("c", on: 1))
        let client = fleet.client(of: fleet[1])
        for number in 2...3 {
            let change = MemberChange.add(on: fleet[number].name, .voter)
            let asked = client.ask(.changeMembers(leader.uid, change, waits: true, timeoutMilliseconds: 20_000))
            #expect(fleet.run { client.response(asked) != nil })
        }
        fleet.run(milliseconds: 2_000)
        try #require(leader.core.committedConfiguration.voters.count == 3, "not as planned")

        let old = try #require(fleet.server("c", on: hurt)).uid
        fleet.kill(fleet[hurt])
        fleet.run(milliseconds: 2_000)
        try fleet.restart(fleet[hurt], corrupted: [old])
        #expect(fleet.run(atMost: 30_000) { fleet.server("c", on: hurt) != nil }, "it is never replaced")
        #expect(fleet.server("c", on: hurt)?.uid != old)
        #expect(fleet[hurt].kernel.servers.lost.isEmpty)
    }
}

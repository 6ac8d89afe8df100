import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests members that a shrink has excluded, and that elect several leaders before they reconnect to the surviving
/// member.
@Suite struct ExcludedMemberLeadersTests {
    private let fleet: KernelFleet

    init() throws { fleet = try KernelFleet(3) }

    private func leads(_ number: Int) -> Bool { fleet.server("c", on: number)?.core.role == .leader }

    private func handOver(from old: Int, to new: Int) throws {
        let server = try #require(fleet.server("c", on: old))
        fleet[old].kernel.transferLeadership(of: server, to: try #require(fleet.server("c", on: new)).uid)
        try #require(fleet.run(atMost: 400) { leads(new) && !leads(old) })
    }

    @Test func `messages from members excluded by a shrink do not halt the surviving member`() throws {
        try fleet.start("c", on: [1, 2, 3])
        fleet.run(milliseconds: 2_000)
        fleet.kill(fleet[2])
        fleet.kill(fleet[3])
        fleet.run(milliseconds: 2_000)
        _ = try fleet[1].kernel.shrink(ClusterName("c"))
        #expect(fleet.run { leads(1) })
        #expect(try fleet.add(1, at: 1) == 1)
        #expect(try fleet.add(1, at: 1) == 2)

        // Start the excluded members while they are partitioned from the surviving member.
        fleet.cut(fleet[1], fleet[2])
        fleet.cut(fleet[1], fleet[3])
        try fleet.restart(fleet[2])
        try fleet.restart(fleet[3])
        let second = try #require(fleet.server("c", on: 2))
        let third = try #require(fleet.server("c", on: 3))
        try #require(fleet.run(atMost: 450) { second.core.isUp(third.uid) && third.core.isUp(second.uid) })
        fleet[2].kernel.triggerElection(of: second)
        try #require(fleet.run(atMost: 400) { leads(2) })
        try handOver(from: 2, to: 3)
        try handOver(from: 3, to: 2)
        fleet.run(milliseconds: 200)

        // Check that the two histories use different terms. Otherwise their logs could have different entries with the
        // same index and term.
        let server = try #require(fleet.server("c", on: 1))
        let before = second.core.lastIndex.previous
        #expect(server.core.logTerms.term(at: before) != second.core.logTerms.term(at: before))
        #expect(second.core.term < server.core.term)

        // Let the surviving member's node dial first. Otherwise the excluded members would be quarantined before they
        // send any message.
        for number in 2...3 {
            fleet[number].kernel.peersByID[fleet[1].id]?.nextDial = fleet.now + .seconds(60)
        }
        fleet.heal()
        fleet.run(milliseconds: 20_000)
        #expect(fleet.server("c", on: 2) == nil && fleet.server("c", on: 3) == nil, "they are told")
        #expect(server.failure == nil, "\(String(describing: server.failure))")
        #expect(leads(1))
        #expect(try fleet.add(1, at: 1) == 3)
    }
}

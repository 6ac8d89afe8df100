import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a shrink to a member that had just appended the removal of another member. No other member has received that
/// removal.
@Suite struct ExcludedMemberDuringRemovalTests {
    private let fleet: KernelFleet
    private let name: ClusterName

    init() throws {
        fleet = try KernelFleet(3)
        name = try ClusterName("c")
    }

    /// Restarts the excluded members while they are partitioned from the surviving member, and then heals the
    /// partition.
    ///
    /// - Parameter isCutOff: Whether the surviving member's node loses power before its records of the excluded members
    ///   are durable.
    @Test(arguments: [false, true]) func `both excluded members are quarantined`(isCutOff: Bool) throws {
        try fleet.start("c", on: [1, 2, 3])
        fleet.run(milliseconds: 2_000)
        let first = try #require(fleet.leader(of: "c"))
        let others = [1, 2, 3].filter { $0 != first }
        #expect(try fleet.add(1, at: first) == 1)

        _ = try fleet[first].kernel.removeMember(ServerID("c@n\(others[1])"), from: name).get()
        for number in others { fleet.kill(fleet[number]) }
        fleet.run(milliseconds: 2_000)
        #expect(fleet.server("c", on: first)?.core.configuration.members.count == 2)
        _ = try fleet[first].kernel.shrink(name)
        #expect(fleet.run { fleet.leader(of: "c") == first })
        #expect(try fleet.add(1, at: first) == 2)
        if isCutOff {
            fleet.kill(fleet[first])
            fleet[first].log.removeAll { if case .serverDeleted(_, _, index: _, term: _) = $0 { true } else { false } }
            try fleet.restart(fleet[first])
            #expect(fleet.run { fleet.leader(of: "c") == first })
        }

        // According to their own logs, the excluded members are a majority of two out of three, so they elect a leader.
        for number in others { fleet.cut(fleet[first], fleet[number]) }
        for number in others { try fleet.restart(fleet[number]) }
        #expect(fleet.run { others.contains { fleet.server("c", on: $0)?.core.role == .leader } })
        fleet.heal()
        fleet.run(milliseconds: 20_000)
        for number in others { #expect(fleet.server("c", on: number) == nil, "the cluster has two histories") }
        #expect(fleet.leader(of: "c") == first)
        #expect(try fleet.add(1, at: first) == 3)
    }
}

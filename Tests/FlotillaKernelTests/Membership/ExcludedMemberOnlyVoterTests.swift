import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a cluster that was shrunk to its non-voter because its only voter was believed lost. The voter then returns.
@Suite struct ExcludedMemberOnlyVoterTests {
    private let fleet: KernelFleet

    init() throws { fleet = try KernelFleet(2) }

    /// Kills the voter's node when the counter is 1, shrinks the cluster to the non-voter, and raises that member's
    /// counter to 101.
    private func goOnAlone() throws {
        try fleet.start("c", on: [1])
        let first = try #require(fleet.server("c", on: 1))
        try add(on: 2, .nonVoter, by: first)
        #expect(try fleet.add(1, at: 1) == 1)
        #expect(fleet.run { fleet.server("c", on: 2)?.applied == first.core.lastIndex })
        fleet.run(milliseconds: 2_000)

        fleet.kill(fleet[1])
        fleet.run(milliseconds: 2_000)
        _ = try fleet[2].kernel.shrink(ClusterName("c"))
        #expect(fleet.run { fleet.leader(of: "c") == 2 })
        #expect(try fleet.add(100, at: 2) == 101)
    }

    private func add(on number: Int, _ role: MemberRole, by leader: HostedServer) throws {
        let admin = fleet.client(of: fleet[1])
        let change = MemberChange.add(on: fleet[number].name, role)
        let asked = admin.ask(.changeMembers(leader.uid, change, waits: true, timeoutMilliseconds: 20_000))
        #expect(fleet.run(atMost: 20_000) { admin.response(asked) != nil })
        guard case .memberChanged? = admin.response(asked) else {
            Issue.record("not as planned: \(String(describing: admin.response(asked)))")
            return
        }
    }

    /// Restarts the excluded voter several times while it is partitioned. Each start of a single voter increases its
    /// term, and the voter must still not remain leader beside the surviving member.
    @Test(arguments: [2, 3])
    func `an excluded voter does not stay leader beside the survivor of a shrink`(starts: Int) throws {
        try goOnAlone()
        fleet.cut(fleet[1], fleet[2])
        for number in 1...starts {
            if number > 1 { fleet.kill(fleet[1]) }
            try fleet.restart(fleet[1])
            fleet.run(milliseconds: 1_000)
        }
        fleet.heal()
        fleet.run(milliseconds: 20_000)

        #expect(fleet.server("c", on: 1)?.core.role != .leader, "the cluster has two histories")
        #expect(fleet.server("c", on: 2)?.core.role == .leader)
        #expect(fleet.server("c", on: 2)?.failure == nil)
        #expect(try fleet.add(1, at: 2) == 102)
    }

    /// The surviving member's node also crashes. The old voter returns and becomes leader, and an operator removes the
    /// surviving member from the voter's configuration. When the crashed node is back, the voter adds a new member on
    /// that node.
    ///
    /// - Parameter isDeleted: Whether the surviving member is deleted before the new member is added.
    @Test(arguments: [false, true])
    func `a voter that has removed the survivor of a shrink is not quarantined`(isDeleted: Bool) throws {
        try goOnAlone()
        fleet.run(milliseconds: 2_000)
        fleet.kill(fleet[2])
        try fleet.restart(fleet[1])
        #expect(fleet.run { fleet.leader(of: "c") == 1 })
        fleet.run(milliseconds: 1_000)
        let name = try ClusterName("c")
        _ = try fleet[1].kernel.removeMember(ServerID(cluster: name, node: fleet[2].name), from: name).get()
        fleet.run(milliseconds: 2_000)
        try fleet.restart(fleet[2])
        fleet.run(milliseconds: 2_000)
        if isDeleted {
            try fleet[2].kernel.deleteServer(of: name)
            fleet.run(milliseconds: 1_000)
            try add(on: 2, .voter, by: try #require(fleet.server("c", on: 1)))
        } else {
            _ = try fleet[1].kernel.addMember(to: name, on: fleet[2].name, role: .nonVoter).get()
        }
        fleet.cut(fleet[1], fleet[2])
        fleet.run(milliseconds: 1_000)
        fleet.heal()
        fleet.run(milliseconds: 5_000)
        try #require(fleet.server("c", on: 1) != nil, "the member with all that was acknowledged is given up")
        #expect(fleet.run { fleet.leader(of: "c") != nil })
        #expect(try fleet.add(1, at: try #require(fleet.leader(of: "c"))) == 2)
    }
}

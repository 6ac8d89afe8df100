import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaKernel

/// The only voter of a cluster was thought to be lost, and its learner was made the only member. Then the voter comes
/// back.
@Suite struct ExcludedMemberOnlyVoterTests {
    private let fleet: KernelFleet

    init() throws { fleet = try KernelFleet(2) }

    /// Has the learner go on alone with a value of 101. The voter's has 1, and its node is down.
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

    /// Each start of a single voter raises its term. After two starts it leads the same term as the other member, after
    /// three a later one.
    @Test(arguments: [2, 3])
    func `a voter that was left behind does not lead beside the member that went on alone`(starts: Int) throws {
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

    /// The learner's node dies, too. The voter is found and leads again, and an operator removes the learner. When its
    /// node is back, the voter gets a new member there.
    ///
    /// - Parameter isDeleted: whether the learner's server is deleted before that.
    @Test(arguments: [false, true])
    func `a voter that has removed the member that went on alone is not left behind`(isDeleted: Bool) throws {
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

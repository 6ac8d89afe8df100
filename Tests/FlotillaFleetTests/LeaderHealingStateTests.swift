import FlotillaConsensus
import FlotillaFleet
import FlotillaWire
import Testing

@Suite struct LeaderHealingStateTests {
    private let member: Member
    private let fresh = LeaderHealingState(term: Term(1), timeout: .seconds(60), now: at(0))

    init() throws { member = try Scene(zones: "a", on: [0]).cluster.configuration.members[0] }

    @Test func `a copy to a new member stalls if it does not advance, and its node is then avoided`() {
        var state = fresh
        for (second, position) in [(0, 9), (30, 2), (60, 9 as UInt64)] {
            state.observe([(member, .reached(position))], at: at(second))
        }
        #expect(state.stalled(at: at(60)) == [member.uid: "c@n0 makes no progress"])
        state.cancelCopy(to: member, isNodeUp: true, at: at(60))
        #expect([659, 660].map { state.avoidedNodes(at: at($0)).count } == [1, 0])
        #expect(state.obstacle(at: at(61)) == "the copy to n0 was cancelled, because c@n0 makes no progress")
    }

    @Test func `a copy to a new member stalls with the reason why its snapshot cannot be sent`() {
        var state = fresh
        for second in [0, 59] { state.observe([(member, .hindered(reason: "no snapshot"))], at: at(second)) }
        #expect([59, 60].map { state.stalled(at: at($0)) } == [[:], [member.uid: "no snapshot"]])
    }

    @Test func `a waiting copy to a new member never times out, but stalls immediately when it is rejected`() {
        var state = fresh
        for second in [0, 600] { state.observe([(member, .waiting)], at: at(second)) }
        #expect(state.stalled(at: at(600)).isEmpty)
        state.noteRefusal(of: member.uid, reason: "no memory", hasBegun: false, at: at(601))
        state.observe([(member, .waiting)], at: at(601))
        #expect(state.stalled(at: at(601)) == [member.uid: "no memory"])
    }

    @Test(arguments: [(MemberReplacementPlanner.Decision.rest, true), (.blocked(reason: "no memory"), false)])
    func `a healing plan that is blocked by capacity is recomputed after a few seconds`(
        decision: MemberReplacementPlanner.Decision, isSettled: Bool
    ) {
        var state = fresh
        let basis = LeaderHealingState.Basis(fleet: 1, configuration: .zero)
        state.note(decision)
        state.settle(on: basis, at: at(0))
        #expect([5, 6].map { state.isSettled(on: basis, at: at($0)) } == [true, isSettled])
    }
}

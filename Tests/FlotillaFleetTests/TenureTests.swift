import FlotillaConsensus
import FlotillaFleet
import FlotillaWire
import Testing

@Suite struct TenureTests {
    private let member: Member
    private let fresh = Tenure(term: Term(1), patience: .seconds(60), now: at(0))

    init() throws { member = try Scene(zones: "a", on: [0]).cluster.configuration.members[0] }

    @Test func `a copy stalls unless it passes its furthest position, and its node is then avoided`() {
        var tenure = fresh
        for (second, position) in [(0, 9), (30, 2), (60, 9 as UInt64)] {
            tenure.observe([(member, .reached(position))], at: at(second))
        }
        #expect(tenure.stalled(at: at(60)) == [member.uid: "c@n0 makes no progress"])
        tenure.cancelCopy(to: member, isNodeUp: true, at: at(60))
        #expect([659, 660].map { tenure.avoidedNodes(at: at($0)).count } == [1, 0])
        #expect(tenure.obstacle(at: at(61)) == "the copy to n0 was cancelled, because c@n0 makes no progress")
    }

    @Test func `a copy whose snapshot cannot be sent stalls with that reason`() {
        var tenure = fresh
        for second in [0, 59] { tenure.observe([(member, .hindered(reason: "no snapshot"))], at: at(second)) }
        #expect([59, 60].map { tenure.stalled(at: at($0)) } == [[:], [member.uid: "no snapshot"]])
    }

    @Test func `a copy may wait for any time, but ends immediately when it is refused`() {
        var tenure = fresh
        for second in [0, 600] { tenure.observe([(member, .waiting)], at: at(second)) }
        #expect(tenure.stalled(at: at(600)).isEmpty)
        tenure.noteRefusal(of: member.uid, reason: "no memory", hasBegun: false, at: at(601))
        tenure.observe([(member, .waiting)], at: at(601))
        #expect(tenure.stalled(at: at(601)) == [member.uid: "no memory"])
    }

    @Test(arguments: [(Planner.Decision.rest, true), (.blocked(reason: "no memory"), false)])
    func `a cluster that waits for capacity is planned again after seconds`(decision: Planner.Decision, isSettled: Bool)
    {
        var tenure = fresh
        let basis = Tenure.Basis(fleet: 1, configuration: .zero)
        tenure.note(decision)
        tenure.settle(on: basis, at: at(0))
        #expect([5, 6].map { tenure.isSettled(on: basis, at: at($0)) } == [true, isSettled])
    }
}

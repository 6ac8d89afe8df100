import FlotillaWire
import Testing

@testable import FlotillaConsensus

/// Tests moves, in which the configuration records which existing member a new member will replace.
@Suite struct MoveTests {
    private let toFourth = MembershipChange.move(Fleet.uid(3), to: Fleet.member(4, .promotable(target: .zero)))

    private func moving() -> Fleet {
        let fleet = Fleet(3, spare: 2)
        fleet.elect(1)
        for change in [.raiseLevel(.moves), toFourth] {
            #expect(fleet.change(change, at: 1) == nil)
            fleet.settle()
        }
        return fleet
    }

    @Test func `a member move is rejected below the format level that supports moves`() {
        let fleet = Fleet(3, spare: 1)
        fleet.elect(1)
        #expect(fleet.change(toFourth, at: 1) == .notPermitted)
    }

    @Test func `a cluster allows one member move at a time, and the move does not change its size`() {
        let fleet = moving()
        #expect(fleet[2].configuration.move == .init(old: Fleet.uid(3), new: Fleet.uid(4)))
        #expect(fleet[2].configuration.size == 3)
        #expect(fleet.change(.move(Fleet.uid(2), to: Fleet.member(5, .nonVoter)), at: 1) == .notPermitted)
    }

    @Test func `the new member of a move is not promoted automatically, and promoting it does not end the move`() {
        let fleet = moving()
        fleet.connect(4)
        fleet.propose(3, at: 1)
        fleet.settle()
        #expect(fleet[4].lastIndex == fleet[1].lastIndex && !fleet[1].configuration.isVoter(Fleet.uid(4)))
        #expect(fleet.change(.add(Fleet.member(4)), at: 1) == nil)
        #expect(fleet[1].configuration.voters.count == 4 && fleet[1].configuration.size == 3)
    }

    @Test(arguments: [2, 3, 4])
    func `removing the old or the new member of a move ends the move`(removed: Int) {
        let fleet = moving()
        #expect(fleet.change(.remove(Fleet.uid(removed)), at: 1) == nil)
        #expect((fleet[1].configuration.move == nil) == (removed != 2))
    }

    @Test func `the format level cannot be upgraded during a member move`() {
        #expect(moving().change(.raiseLevel(.healing), at: 1) == .notPermitted)
    }

    @Test func `the format level never decreases, and a shrink keeps the level but cancels a member move`() {
        let fleet = moving()
        #expect(fleet.change(.raiseLevel(.original), at: 1) == nil)
        fleet.settle()
        for number in [1, 3, 4] { fleet.crash(number) }
        #expect(fleet.shrink(to: 2) == nil)
        #expect(fleet[2].configuration.formatLevel == .moves && fleet[2].configuration.move == nil)
    }
}

import FlotillaWire
import Testing

@testable import FlotillaConsensus

/// A configuration names the member that a new one replaces.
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

    @Test func `a move needs its format level`() {
        let fleet = Fleet(3, spare: 1)
        fleet.elect(1)
        #expect(fleet.change(toFourth, at: 1) == .notPermitted)
    }

    @Test func `a cluster has one move at a time, which keeps its size`() {
        let fleet = moving()
        #expect(fleet[2].configuration.move == .init(old: Fleet.uid(3), new: Fleet.uid(4)))
        #expect(fleet[2].configuration.size == 3)
        #expect(fleet.change(.move(Fleet.uid(2), to: Fleet.member(5, .nonVoter)), at: 1) == .notPermitted)
    }

    @Test func `only the caller promotes the new member, and the move stays open`() {
        let fleet = moving()
        fleet.connect(4)
        fleet.propose(3, at: 1)
        fleet.settle()
        #expect(fleet[4].lastIndex == fleet[1].lastIndex && !fleet[1].configuration.isVoter(Fleet.uid(4)))
        #expect(fleet.change(.add(Fleet.member(4)), at: 1) == nil)
        #expect(fleet[1].configuration.voters.count == 4 && fleet[1].configuration.size == 3)
    }

    @Test(arguments: [2, 3, 4])
    func `the removal of one of its two members ends a move`(removed: Int) {
        let fleet = moving()
        #expect(fleet.change(.remove(Fleet.uid(removed)), at: 1) == nil)
        #expect((fleet[1].configuration.move == nil) == (removed != 2))
    }

    @Test func `the level does not rise during a move`() {
        #expect(moving().change(.raiseLevel(.healing), at: 1) == .notPermitted)
    }

    @Test func `the level never falls, and a shrink keeps it but drops the move`() {
        let fleet = moving()
        #expect(fleet.change(.raiseLevel(.original), at: 1) == nil)
        fleet.settle()
        for number in [1, 3, 4] { fleet.crash(number) }
        #expect(fleet.shrink(to: 2) == nil)
        #expect(fleet[2].configuration.formatLevel == .moves && fleet[2].configuration.move == nil)
    }
}

import FlotillaConsensus
import FlotillaWire
import Testing

/// Two leaders of different terms change the membership, and neither knows of the other's change. These are the three
/// cases in which single-server changes lose entries, unless a leader first commits an entry of its own term (Ongaro on
/// raft-dev, July 2015).
@Suite struct ChangeRaceTests {
    static let races: [(MembershipChange, MembershipChange)] = [
        (.add(Fleet.member(5)), .add(Fleet.member(6))),
        (.add(Fleet.member(5)), .remove(Fleet.uid(1))),
        (.remove(Fleet.uid(2)), .remove(Fleet.uid(1))),
    ]

    /// Returns a cluster in which member 1, as leader of term 1, has appended the change `first`, which has not reached
    /// members 2 to 4. Member 2 is leader of term 2 with the votes of 3 and 4, and its no-op entry has reached only
    /// member 3.
    private func race(_ first: MembershipChange) -> Fleet {
        let fleet = Fleet(4, spare: 2)
        fleet.elect(1)
        fleet.cut(1, from: [2, 3, 4])
        #expect(fleet.change(first, at: 1) == nil)
        fleet.settle()
        fleet.loses = { $0.message.isAppendEntries && $0.to != 3 }
        fleet.step(2, .triggerElection)
        fleet.settle()
        #expect(fleet[2].role == .leader && fleet[2].term == 2)
        #expect(fleet.log(of: 3) == "1 2" && fleet.log(of: 4) == "1")
        return fleet
    }

    @Test(arguments: races)
    func `a new leader rejects a change until its no-op is committed, because the old leader can still win`(
        first: MembershipChange, second: MembershipChange
    ) {
        let fleet = race(first)
        #expect(fleet.change(second, at: 2) == .notPermitted)
        // The first leader is re-elected under its own configuration, which would have overwritten the second change.
        fleet.loses = { _ in false }
        for number in [2, 3] { fleet.crash(number) }
        fleet.heal()
        fleet.settle()
        fleet.campaign(1)
        #expect(fleet.log(of: 1) == "1 1 3")
    }

    @Test(arguments: races)
    func `once the new leader's no-op is committed, the old leader cannot win under its own configuration`(
        first: MembershipChange, second: MembershipChange
    ) {
        let fleet = race(first)
        fleet.loses = { _ in false }
        fleet.cut(2, from: [4])
        fleet.cuts.remove([2, 4])
        fleet.step(2, .peerUp(Fleet.uid(4)))
        fleet.settle()
        #expect(fleet.log(of: 4) == "1 2")
        fleet.loses = { $0.to == 4 }
        #expect(fleet.change(second, at: 2) == nil)
        fleet.settle()
        fleet.loses = { _ in false }
        for number in [2, 3] { fleet.crash(number) }
        fleet.heal()
        for _ in 0..<5 {
            fleet.step(1, .triggerElection)
            fleet.settle()
            #expect(fleet[1].role != .leader, "server 4 has a later log")
        }
        for number in [2, 3] { fleet.restart(number) }
        for _ in 0..<20 where fleet.leaders.isEmpty {
            fleet.advance(by: .milliseconds(300))
            fleet.settle()
        }
        #expect(fleet.leaders.count == 1 && fleet.leaders != [1])
    }
}

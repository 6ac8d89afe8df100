import FlotillaWire
import Testing

@testable import FlotillaConsensus

/// Tests the *gate*, with which the caller can pause a member between winning its pre-vote and requesting votes.
@Suite struct GateTests {
    /// Returns a cluster in which member 1 has won its pre-vote with the help of member 2, and is waiting for
    /// `passGate`. Member 3 has not received the pre-vote request.
    private func atGate() -> Fleet {
        let fleet = Fleet(3)
        for number in 1...3 { fleet.servers[number]?.isGated = true }
        fleet.loses = { $0.to == 3 }
        fleet.step(1, .triggerElection)
        fleet.settle()
        fleet.loses = { _ in false }
        return fleet
    }

    @Test func `a member that has won its pre-vote waits indefinitely for passGate without increasing its term`() {
        let fleet = atGate()
        #expect(fleet[1].isAtGate && fleet[1].preVoters == [Fleet.uid(2)])
        let end = fleet.now + .seconds(10)
        while fleet.now < end, fleet[1].deadline != nil { fleet.fire(1) }
        #expect(fleet[1].isAtGate && fleet[1].term == .zero && fleet.now >= end)
        fleet.passGate(at: 1, electorate: nil)
        fleet.settle()
        #expect(fleet.leaders == [1] && fleet[1].term == 1)
    }

    @Test func `a sole voter also waits for passGate before it becomes leader`() {
        let fleet = Fleet(1)
        fleet.servers[1]?.isGated = true
        fleet.step(1, .triggerElection)
        #expect(fleet[1].isAtGate && fleet.leaders.isEmpty)
        fleet.passGate(at: 1, electorate: [])
        fleet.settle()
        #expect(fleet.leaders == [1])
    }

    @Test(arguments: [2, 3])
    func `only the votes of the members passed to passGate count`(voter: Int) {
        let fleet = atGate()
        fleet.loses = { $0.to != 1 && $0.to != voter }
        fleet.passGate(at: 1, electorate: fleet[1].preVoters)
        fleet.settle()
        #expect(fleet[voter].hardState.vote == Fleet.uid(1))
        #expect(fleet.leaders == (voter == 2 ? [1] : []))
    }

    @Test func `the restriction of voters given to passGate applies to only one election`() {
        let fleet = atGate()
        fleet.crash(2)
        fleet.passGate(at: 1, electorate: fleet[1].preVoters)
        fleet.settle()
        #expect(fleet.leaders.isEmpty)
        fleet.servers[1]?.isGated = false
        for _ in 0..<100 where fleet.leaders.isEmpty {
            fleet.fire(1)
            fleet.settle()
        }
        #expect(fleet.leaders == [1] && fleet[1].term == 2)
    }

    @Test func `passGate has no effect on a member that has not won its pre-vote`() {
        let fleet = Fleet(3)
        fleet.servers[1]?.isGated = true
        fleet.step(1, .triggerElection)
        fleet.passGate(at: 1, electorate: nil)
        #expect(fleet[1].role == .preCandidate && fleet[1].term == .zero)
    }

    @Test func `a member that is waiting for passGate does not prevent the election of another member`() {
        let fleet = atGate()
        fleet.crash(2)
        fleet.servers[3]?.isGated = false
        fleet.elect(3)
        #expect(fleet[1].leader == Fleet.uid(3) && !fleet[1].isAtGate)
    }
}

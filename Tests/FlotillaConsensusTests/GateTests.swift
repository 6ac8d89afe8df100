import FlotillaWire
import Testing

@testable import FlotillaConsensus

/// A caller can hold a server between its pre-vote and its vote.
@Suite struct GateTests {
    /// Server 1 waits at the gate with the pre-vote of server 2. Server 3 has not heard of it.
    private func atGate() -> Fleet {
        let fleet = Fleet(3)
        for number in 1...3 { fleet.servers[number]?.isGated = true }
        fleet.loses = { $0.to == 3 }
        fleet.step(1, .triggerElection)
        fleet.settle()
        fleet.loses = { _ in false }
        return fleet
    }

    @Test func `a server waits at the gate without a new term, for as long as it takes`() {
        let fleet = atGate()
        #expect(fleet[1].isAtGate && fleet[1].preVoters == [Fleet.uid(2)])
        let end = fleet.now + .seconds(10)
        while fleet.now < end, fleet[1].deadline != nil { fleet.fire(1) }
        #expect(fleet[1].isAtGate && fleet[1].term == .zero && fleet.now >= end)
        fleet.passGate(at: 1, electorate: nil)
        fleet.settle()
        #expect(fleet.leaders == [1] && fleet[1].term == 1)
    }

    @Test func `an only voter waits at the gate too`() {
        let fleet = Fleet(1)
        fleet.servers[1]?.isGated = true
        fleet.step(1, .triggerElection)
        #expect(fleet[1].isAtGate && fleet.leaders.isEmpty)
        fleet.passGate(at: 1, electorate: [])
        fleet.settle()
        #expect(fleet.leaders == [1])
    }

    @Test(arguments: [2, 3])
    func `only the votes of the electorate count`(voter: Int) {
        let fleet = atGate()
        fleet.loses = { $0.to != 1 && $0.to != voter }
        fleet.passGate(at: 1, electorate: fleet[1].preVoters)
        fleet.settle()
        #expect(fleet[voter].hardState.vote == Fleet.uid(1))
        #expect(fleet.leaders == (voter == 2 ? [1] : []))
    }

    @Test func `the electorate holds for one campaign`() {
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

    @Test func `a server that has not won its pre-vote passes no gate`() {
        let fleet = Fleet(3)
        fleet.servers[1]?.isGated = true
        fleet.step(1, .triggerElection)
        fleet.passGate(at: 1, electorate: nil)
        #expect(fleet[1].role == .preCandidate && fleet[1].term == .zero)
    }

    @Test func `a server at the gate does not keep another from being elected`() {
        let fleet = atGate()
        fleet.crash(2)
        fleet.servers[3]?.isGated = false
        fleet.elect(3)
        #expect(fleet[1].leader == Fleet.uid(3) && !fleet[1].isAtGate)
    }
}

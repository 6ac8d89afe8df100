import FlotillaConsensus
import FlotillaWire
import Testing

@Suite struct LivenessTests {
    @Test func `an idle cluster sends no messages and runs no timers`() {
        let fleet = Fleet(5)
        fleet.elect(1)
        fleet.propose(3, at: 1)
        fleet.settle()
        #expect(fleet.nextDeadline == nil)
        let before = fleet.sent.count
        fleet.advance(by: .seconds(3_600))
        #expect(fleet.sent.count == before)
        #expect(fleet.leaders == [1])
    }

    @Test func `a leader without contact with a majority steps down after an election timeout`() {
        let fleet = Fleet(3)
        fleet.elect(1)
        fleet.isolate(1)
        fleet.advance(by: .milliseconds(499))
        #expect(fleet[1].role == .leader)
        fleet.advance(by: .milliseconds(1))
        #expect(fleet[1].role == .follower)
        #expect(fleet[1].leader == nil)
    }

    @Test func `a leader that resigns does not campaign before the other members`() {
        let fleet = Fleet(3)
        fleet.elect(1)
        fleet.resign(1)
        #expect(fleet[1].role == .follower)
        #expect(fleet[1].deadline.map { $0 >= fleet.now + .milliseconds(2_500) } == true)
    }

    @Test func `a leader does not resign if the other voters need its vote`() {
        let fleet = Fleet(3)
        fleet.elect(1)
        fleet.cut(1, from: [3])
        fleet.resign(1)
        #expect(fleet[1].role == .leader)
    }

    @Test func `a leader remains leader while it is in contact with a majority`() {
        let fleet = Fleet(5)
        fleet.elect(1)
        fleet.cut(1, from: [2, 3])
        #expect(fleet[1].deadline == nil)
        fleet.cut(1, from: [4])
        #expect(fleet[1].deadline != nil)
        fleet.cuts.remove([1, 4])
        fleet.connect(1)
        fleet.settle()
        #expect(fleet[1].deadline == nil)
        fleet.advance(by: .seconds(2))
        #expect(fleet[1].role == .leader)
    }

    /// A slow follower disk does not normally make the leader step down, and a brief disconnection must not change
    /// that.
    @Test func `a leader remains leader after a reconnection even if the other voter's disk is stalled`() {
        let fleet = Fleet(2)
        fleet.elect(1)
        fleet.heldDisks = [2]
        fleet.propose(at: 1)
        fleet.settle()
        fleet.isolate(2)
        fleet.heal()
        fleet.settle()
        // Deliver an outdated report, which member 2's node sent before it was in contact with the leader's node again.
        fleet.step(1, .peerState(Fleet.uid(2), term: 1, leader: nil))
        fleet.settle()
        fleet.advance(by: .milliseconds(900))
        #expect(fleet.leaders == [1])
        fleet.sync(2)
        fleet.settle()
        #expect(fleet[1].commitIndex == 2)
        #expect(fleet[1].term == 1)
    }

    /// The voter acknowledges a snapshot only after installing it. In this test that never happens, because the offer
    /// is dropped.
    @Test func `a leader remains leader even if the only other reachable voter needs a snapshot`() {
        let fleet = Fleet(3)
        fleet.elect(1)
        fleet.isolate(3)
        fleet.propose(5, at: 1)
        fleet.settle()
        fleet.compact(1)
        fleet.loses = { if case .installSnapshot = $0.message { true } else { false } }
        fleet.crash(2)
        fleet.heal()
        fleet.settle()
        fleet.advance(by: .seconds(2))
        #expect(fleet.leaders == [1])
        #expect(fleet[3].leader == Fleet.uid(1))
    }

    @Test func `after a reconnection, a follower counts for check-quorum only once it confirms the leader`() {
        let fleet = Fleet(3)
        fleet.elect(1)
        for other in [2, 3] {
            fleet.step(1, .peerDown(Fleet.uid(other)))
            fleet.step(1, .peerUp(Fleet.uid(other)))
        }
        #expect(fleet[1].peerOverview.allSatisfy { !$0.isHeard })
        fleet.step(1, .peerState(Fleet.uid(2), term: 1, leader: Fleet.uid(1)))
        #expect(fleet[1].peerOverview[0].isHeard)
        fleet.step(1, .peerState(Fleet.uid(3), term: 1, leader: nil))
        #expect(!fleet[1].peerOverview[1].isHeard)
    }

    @Test func `a leader probes a follower that reports having no leader`() {
        let fleet = Fleet(3)
        fleet.elect(1)
        let before = fleet.sent.count
        fleet.step(1, .peerState(Fleet.uid(2), term: 1, leader: nil))
        fleet.flush(1)
        #expect(fleet.sentSince(before, from: 1).map(\.isAppendEntries) == [true])
        fleet.settle()
        #expect(fleet[1].peerOverview[0].isHeard)
    }

    @Test func `a follower campaigns sooner if its leader is down than if the leader reports stepping down`() {
        let fleet = Fleet(3)
        fleet.elect(1)
        #expect(fleet[2].deadline == nil)
        fleet.step(2, .peerDown(Fleet.uid(3)))
        #expect(fleet[2].deadline == nil, "another follower is not the leader")
        fleet.step(2, .peerDown(Fleet.uid(1)))
        #expect(fleet[2].leader == nil)
        #expect(wait(fleet, 2) >= .milliseconds(5) && wait(fleet, 2) <= .milliseconds(60))
        fleet.step(3, .peerState(Fleet.uid(1), term: 1, leader: nil))
        #expect(wait(fleet, 3) >= .milliseconds(500) && wait(fleet, 3) < .seconds(1))
        fleet.step(3, .peerState(Fleet.uid(1), term: 1, leader: Fleet.uid(1)))
        #expect(fleet[3].deadline == nil)
        #expect(fleet[3].leader == Fleet.uid(1))
    }

    private func wait(_ fleet: Fleet, _ number: Int) -> Duration {
        fleet.servers[number]?.deadline.map { $0 - fleet.now } ?? .zero
    }

    @Test func `a restarted follower learns its leader from a peerState report alone`() {
        let fleet = Fleet(3)
        fleet.elect(1)
        fleet.crash(2)
        fleet.start(2)
        #expect(fleet[2].deadline != nil)
        fleet.step(2, .peerState(Fleet.uid(1), term: 1, leader: Fleet.uid(1)))
        #expect(fleet[2].leader == Fleet.uid(1))
        #expect(fleet[2].deadline == nil)
    }

    @Test func `replies from before a disconnection do not count for check-quorum`() {
        let fleet = Fleet(3)
        fleet.elect(1)
        fleet.propose(at: 1)
        fleet.deliverRound()
        let late = fleet.removeMessages(\.message.isAppendReply)
        fleet.isolate(1)
        for envelope in late { fleet.step(1, .message(envelope.message, from: Fleet.uid(envelope.from))) }
        #expect(fleet[1].commitIndex == 2, "what they say is true all the same")
        #expect(fleet[1].peerOverview.allSatisfy { !$0.isHeard })
        fleet.advance(by: .milliseconds(500))
        #expect(fleet[1].role == .follower)
    }

    @Test func `a cluster replaces a partitioned leader, which follows the new leader after the partition`() {
        let fleet = Fleet(5)
        fleet.elect(1)
        fleet.isolate(1)
        fleet.lose()
        fleet.advance(by: .milliseconds(60))
        for _ in 0..<10 where !fleet.leaders.contains(where: { $0 != 1 }) {
            fleet.settle()
            fleet.advance(by: .milliseconds(200))
        }
        #expect(fleet.leaders.contains { $0 != 1 })
        fleet.heal()
        fleet.settle()
        #expect(fleet.leaders.count == 1)
        #expect(fleet[1].leader == fleet[fleet.leaders[0]].uid)
    }

    /// The followers' connections never broke, so they still believe in the old leader and would otherwise reject its
    /// pre-vote.
    @Test func `a leader that has stepped down can be re-elected by followers that still consider it leader`() {
        let fleet = Fleet(3)
        fleet.elect(1)
        for other in [2, 3] { fleet.step(1, .peerDown(Fleet.uid(other))) }
        fleet.advance(by: .milliseconds(500))
        #expect(fleet[1].role == .follower)
        #expect(fleet[2].leader == Fleet.uid(1))
        for other in [2, 3] { fleet.step(1, .peerUp(Fleet.uid(other))) }
        fleet.fire(1)
        fleet.settle()
        #expect(fleet.leaders == [1])
        #expect(fleet[1].term == 2)
        fleet.advance(by: .seconds(5))
        #expect(fleet.leaders == [1])
    }
}

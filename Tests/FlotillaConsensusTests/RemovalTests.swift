import FlotillaConsensus
import FlotillaWire
import Testing

/// Tests members that leave a cluster, and members that have been removed without knowing it.
@Suite struct RemovalTests {
    private func elected(_ count: Int, spare: Int = 0) -> Fleet {
        let fleet = Fleet(count, spare: spare)
        fleet.elect(1)
        fleet.propose(3, at: 1)
        fleet.settle()
        return fleet
    }

    @Test func `a leader that removes itself stays leader until the commit, and then transfers leadership`() {
        let fleet = elected(3)
        fleet.heldDisks = [2]
        #expect(fleet.change(.remove(Fleet.uid(1)), at: 1) == nil)
        fleet.settle()
        #expect(fleet[1].isRetiring && fleet[1].commitIndex == 4, "one of the two that are left is no majority")
        #expect(fleet.refusal(at: 1) == .retiring)
        #expect(fleet.change(.add(Fleet.member(1)), at: 1) == .notPermitted)
        fleet.heldDisks = []
        fleet.sync(2)
        fleet.settle()
        #expect(fleet[1].role == .follower && fleet[1].isRemoved && fleet[1].deadline == nil)
        #expect(fleet.leaders.count == 1 && fleet.leaders != [1])
        #expect(fleet[2].term == 2 && fleet[2].committedConfigurationIndex == 5)
        fleet.step(1, .triggerElection)
        fleet.advance(by: .seconds(30))
        fleet.settle()
        #expect(fleet[1].role == .follower && fleet[2].term == 2)
    }

    /// The removed member must make way for a replacement on its node, whose vote may be needed to elect a leader.
    @Test func `a removed member learns of its removal even if the cluster has no leader`() {
        let fleet = elected(3)
        fleet.isolate(3)
        fleet.change(.remove(Fleet.uid(3)), at: 1)
        fleet.settle()
        #expect(fleet[2].committedConfiguration.member(Fleet.uid(3)) == nil)
        fleet.heal()
        fleet.crash(1)
        for _ in 0..<20 where !fleet[3].isRemoved {
            fleet.advance(by: .milliseconds(300))
            fleet.settle()
        }
        #expect(fleet[3].isRemoved && fleet.leaders.isEmpty)
    }

    @Test func `a leader that demotes itself to a non-voter transfers leadership and becomes a follower`() {
        let fleet = elected(3)
        #expect(fleet.change(.add(Fleet.member(1, .nonVoter)), at: 1) == nil)
        fleet.settle()
        #expect(fleet.leaders.count == 1 && fleet.leaders != [1])
        fleet.propose(at: fleet.leaders[0])
        fleet.settle()
        #expect(fleet[1].commitIndex == fleet[2].commitIndex && !fleet[1].isRemoved)
    }

    /// The followers cannot rely on a report that the leader has stepped down, because no node reports the state of a
    /// removed member.
    @Test func `followers replace a removed leader even if its TimeoutNow and commit notices are lost`() {
        let fleet = elected(3)
        fleet.loses = { if case .timeoutNow = $0.message { true } else { $0.message.isCommitNotice } }
        fleet.change(.remove(Fleet.uid(1)), at: 1)
        fleet.settle()
        #expect(fleet[1].role == .follower && fleet.leaders.isEmpty)
        for _ in 0..<20 where fleet.leaders.isEmpty {
            fleet.advance(by: .milliseconds(300))
            fleet.settle()
        }
        #expect(fleet.leaders == [2] || fleet.leaders == [3])
    }

    @Test func `a leader that removes itself from a two-member cluster transfers leadership to the other member`() {
        let fleet = elected(2)
        fleet.change(.remove(Fleet.uid(1)), at: 1)
        fleet.settle()
        #expect(fleet.leaders == [2])
        #expect(fleet[2].configuration.members.count == 1)
        fleet.propose(at: 2)
        #expect(fleet[2].commitIndex == fleet[2].lastIndex)
    }

    /// Otherwise no leader could be elected, because the removed member does not vote for the other member's shorter
    /// log.
    @Test func `a member still campaigns if its removal is only in its own log`() {
        let fleet = elected(2)
        fleet.loses = { $0.message.isAppendEntries }
        fleet.change(.remove(Fleet.uid(1)), at: 1)
        fleet.settle()
        fleet.crash(1)
        fleet.restart(1)
        fleet.loses = { _ in false }
        #expect(fleet.log(of: 1) == "1 1 1 1 1" && fleet.log(of: 2) == "1 1 1 1")
        fleet.step(2, .triggerElection)
        fleet.settle()
        #expect(fleet.leaders.isEmpty)
        for _ in 0..<40 where fleet.leaders != [2] {
            fleet.advance(by: .milliseconds(300))
            fleet.settle()
        }
        #expect(fleet.leaders == [2])
        #expect(fleet[1].isRemoved)
    }

    @Test func `a removed member with the longest log is notified of its removal and does not depose the leader`() {
        let fleet = elected(4)
        fleet.isolate(1)
        fleet.propose(50, at: 1)
        fleet.elect(2)
        fleet.change(.remove(Fleet.uid(1)), at: 2)
        fleet.settle()
        fleet.heal()
        fleet.settle()
        fleet.step(1, .triggerElection)
        for _ in 0..<20 {
            fleet.advance(by: .milliseconds(300))
            fleet.settle()
        }
        #expect(fleet.leaders == [2] && fleet[2].term == 2)
        #expect(fleet[1].isRemoved && fleet[1].lastIndex == 54)
    }

    @Test func `a removed member cannot win an election while the cluster has no leader`() {
        let fleet = elected(4)
        fleet.isolate(4)
        fleet.change(.remove(Fleet.uid(4)), at: 1)
        fleet.settle()
        fleet.crash(1)
        fleet.heal()
        for _ in 0..<10 {
            fleet.step(4, .triggerElection)
            fleet.settle()
            #expect(fleet[4].role != .leader)
        }
        #expect(fleet[2].term == 1, "its pre-votes raise no terms")
        fleet.elect(2)
        #expect(fleet.leaders == [2])
    }

    @Test func `a removed member that does not campaign is notified of its removal after a peerState report`() {
        let fleet = elected(4)
        fleet.cut(4, from: [1])
        fleet.change(.remove(Fleet.uid(4)), at: 1)
        fleet.settle()
        #expect(!fleet[4].isRemoved)
        fleet.step(2, .peerState(Fleet.uid(4), term: 1, leader: Fleet.uid(1)))
        fleet.settle()
        #expect(fleet[4].isRemoved && fleet[4].leader == nil)
    }

    /// Member 3 cannot reach the leader, so only member 2, which was also removed, can notify it.
    @Test func `a removed member is notified of its removal by a member that was removed later`() {
        let fleet = elected(3)
        fleet.isolate(3)
        fleet.change(.remove(Fleet.uid(3)), at: 1)
        fleet.settle()
        fleet.change(.remove(Fleet.uid(2)), at: 1)
        fleet.settle()
        fleet.step(2, .peerState(Fleet.uid(1), term: 1, leader: nil))
        fleet.advance(by: .seconds(2))
        fleet.settle()
        #expect(fleet[2].isRemoved && !fleet[3].isRemoved)
        fleet.loses = { [$0.from, $0.to].sorted() == [1, 3] }
        fleet.heal()
        for _ in 0..<10 {
            fleet.advance(by: .milliseconds(300))
            fleet.settle()
        }
        #expect(fleet[3].isRemoved && fleet[3].role == .follower && fleet[3].deadline == nil)
    }

    @Test func `a replica that was never in a configuration ignores a removal notice`() {
        let fleet = elected(3, spare: 1)
        fleet.step(4, .message(.removed(Removed(term: 1, committedIndex: 4)), from: Fleet.uid(1)))
        #expect(!fleet[4].isRemoved)
    }

    @Test func `a member accepts a removal notice even if a later, uncommitted configuration includes it`() {
        let fleet = Fleet(4, spare: 1)
        fleet.elect(1)
        fleet.isolate(1)
        fleet.propose(9, at: 1)
        fleet.change(.add(Fleet.member(5)), at: 1)
        fleet.elect(2)
        fleet.change(.remove(Fleet.uid(1)), at: 2)
        fleet.settle()
        #expect(fleet[1].configurationIndex == 11 && fleet[2].commitIndex == 3)
        fleet.step(1, .message(.removed(Removed(term: 2, committedIndex: 3)), from: Fleet.uid(2)))
        #expect(fleet[1].role == .leader, "a leader does not believe it")
        fleet.advance(by: .seconds(1))
        fleet.step(1, .message(.removed(Removed(term: 2, committedIndex: 3)), from: Fleet.uid(2)))
        #expect(fleet[1].isRemoved)
    }

    @Test func `a leadership transfer to a member that is being removed does not leave it as leader`() {
        let fleet = elected(4)
        fleet.loses = { $0.from == 2 || $0.from == 3 }
        fleet.change(.remove(Fleet.uid(4)), at: 1)
        fleet.settle()
        fleet.step(1, .transferLeadership(to: Fleet.uid(4), giveUpAt: fleet.now + .seconds(1)))
        #expect(fleet.notes[1]?.last == .transferEnded(to: Fleet.uid(4), .refused(.unknownMember)))
        // Deliver a delayed `TimeoutNow` from before the removal. The other members have the removal entry, and
        // therefore longer logs than member 4.
        fleet.step(4, .message(.timeoutNow(TimeoutNow(term: 1)), from: Fleet.uid(1)))
        fleet.loses = { _ in false }
        for _ in 0..<20 where fleet.leaders.isEmpty || fleet.leaders == [4] {
            fleet.settle()
            fleet.advance(by: .milliseconds(300))
        }
        #expect(fleet.leaders.count == 1 && fleet.leaders != [4])
    }

    @Test func `a leader that removes itself during a leadership transfer sends only one TimeoutNow`() {
        let fleet = elected(3)
        fleet.heldDisks = [2, 3]
        fleet.change(.remove(Fleet.uid(1)), at: 1)
        fleet.step(1, .transferLeadership(to: Fleet.uid(3), giveUpAt: fleet.now + .seconds(1)))
        fleet.settle()
        fleet.heldDisks = []
        for number in [2, 3] { fleet.sync(number) }
        fleet.settle()
        #expect(fleet.leaders.count == 1 && fleet.leaders != [1])
        #expect(fleet.sent.filter { if case .timeoutNow = $0.message { true } else { false } }.count == 1)
    }
}

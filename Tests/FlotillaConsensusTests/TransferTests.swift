import FlotillaConsensus
import FlotillaWire
import Testing

@Suite struct TransferTests {
    private func transfer(_ fleet: Fleet, to target: Int, within limit: Duration = .seconds(5)) {
        fleet.step(1, .transferLeadership(to: Fleet.uid(target), giveUpAt: fleet.now + limit))
    }

    private func endings(_ fleet: Fleet, _ number: Int = 1) -> [TransferOutcome] {
        (fleet.notes[number] ?? []).compactMap {
            if case .transferEnded(to: _, let outcome) = $0 { outcome } else { nil }
        }
    }

    private func elected(_ count: Int = 3, nonVoters: Set<Int> = []) -> Fleet {
        let fleet = Fleet(count, nonVoters: nonVoters)
        fleet.elect(1)
        return fleet
    }

    @Test func `a transfer's target is elected without a pre-vote, although the voters still have a leader`() {
        let fleet = elected()
        let before = fleet.sent.count
        transfer(fleet, to: 2)
        fleet.settle()
        #expect(fleet.leaders == [2])
        #expect(fleet[2].term == 2)
        #expect(endings(fleet) == [.completed(by: Fleet.uid(2))])
        let requests = fleet.sent[before...].compactMap { envelope -> VoteRequest? in
            if case .voteRequest(let request) = envelope.message { request } else { nil }
        }
        #expect(requests.count == 2)
        #expect(requests.allSatisfy { $0.kind == .transfer && $0.term == 2 })
        #expect(fleet[1].role == .follower)
        #expect(fleet[1].deadline == nil)
    }

    @Test func `during a leadership transfer, proposals are rejected with the ID of the target`() {
        let fleet = elected()
        transfer(fleet, to: 2)
        #expect(fleet.refusal(at: 1) == .transferring(to: Fleet.uid(2)))
        #expect(fleet[1].transferTarget == Fleet.uid(2))
        fleet.settle()
        #expect(fleet.refusal(at: 1) == .notLeader(leader: Fleet.uid(2)))
    }

    @Test func `a leader accepts proposals again if its transfer does not complete within an election timeout`() {
        let fleet = elected()
        transfer(fleet, to: 2)
        fleet.lose()
        fleet.advance(by: .milliseconds(499))
        #expect(fleet.refusal(at: 1) != nil)
        fleet.advance(by: .milliseconds(1))
        #expect(endings(fleet) == [.timedOut])
        #expect(fleet.propose(at: 1) == 2)
        #expect(fleet[1].role == .leader)
    }

    @Test func `the target of a transfer is sent TimeoutNow only once it has the whole log`() {
        let fleet = elected()
        fleet.heldDisks = [2]
        fleet.propose(5, at: 1)
        fleet.settle()
        transfer(fleet, to: 2)
        fleet.settle()
        #expect(fleet.leaders == [1])
        fleet.sync(2)
        fleet.heldDisks = []
        fleet.settle()
        #expect(fleet.leaders == [2])
        #expect(endings(fleet) == [.completed(by: Fleet.uid(2))])
    }

    @Test func `a leadership transfer fails if its target does not catch up in time`() {
        let fleet = elected()
        fleet.crash(2)
        fleet.propose(5, at: 1)
        fleet.settle()
        transfer(fleet, to: 2, within: .seconds(2))
        fleet.advance(by: .seconds(1))
        #expect(endings(fleet).isEmpty)
        fleet.advance(by: .seconds(1))
        #expect(endings(fleet) == [.notUpToDate])
        #expect(fleet.propose(at: 1) == 7)
    }

    /// Catching up can take minutes, and the caller may allow the transfer that much time.
    @Test func `a leader accepts commands while the target of its transfer is still lagging`() {
        let fleet = elected()
        fleet.crash(2)
        fleet.propose(at: 1)
        fleet.settle()
        transfer(fleet, to: 2, within: .seconds(60))
        fleet.advance(by: fleet.settings.electionTimeout)
        #expect(fleet.propose(3, at: 1) == 3)
        fleet.settle()
        #expect(fleet[1].commitIndex == 5)
        fleet.restart(2)
        fleet.settle()
        #expect(fleet.leaders == [2])
        #expect(endings(fleet) == [.completed(by: Fleet.uid(2))])
    }

    /// A leader that cannot serve clients, or whose disk is stalled, must not have to wait for the earlier transfer.
    @Test func `a new leadership transfer replaces a transfer whose target is still lagging`() {
        let fleet = elected()
        fleet.crash(2)
        fleet.propose(at: 1)
        fleet.settle()
        transfer(fleet, to: 2, within: .seconds(60))
        fleet.advance(by: fleet.settings.electionTimeout)
        transfer(fleet, to: 3)
        fleet.settle()
        #expect(fleet.leaders == [3])
        #expect(endings(fleet) == [.notUpToDate, .completed(by: Fleet.uid(3))])
    }

    @Test func `an invalid leadership transfer is rejected immediately`() {
        let fleet = elected(4, nonVoters: [4])
        transfer(fleet, to: 1)
        transfer(fleet, to: 9)
        transfer(fleet, to: 4)
        #expect(endings(fleet) == [.refused(.alreadyLeader), .refused(.unknownMember), .refused(.nonVoter)])
        transfer(fleet, to: 2)
        transfer(fleet, to: 3)
        #expect(endings(fleet).last == .refused(.transferInProgress))
        fleet.step(3, .transferLeadership(to: Fleet.uid(2), giveUpAt: fleet.now))
        #expect(endings(fleet, 3) == [.refused(.notLeader)])
    }

    @Test func `a transfer's vote request overrides a leader only in the next term, and needs an up-to-date log`() {
        let fleet = elected()
        fleet.propose(2, at: 1)
        fleet.settle()
        let requests = [
            VoteRequest(kind: .transfer, term: 3, lastIndex: 9, lastTerm: 9),
            VoteRequest(kind: .vote, term: 2, lastIndex: 9, lastTerm: 9),
            VoteRequest(kind: .transfer, term: 1, lastIndex: 9, lastTerm: 9),
        ]
        for request in requests {
            fleet.step(3, .message(.voteRequest(request), from: Fleet.uid(2)))
            #expect(fleet[3].leader == Fleet.uid(1))
            #expect(fleet[3].term == 1)
        }
        let behind = VoteRequest(kind: .transfer, term: 2, lastIndex: 1, lastTerm: 1)
        fleet.step(3, .message(.voteRequest(behind), from: Fleet.uid(2)))
        #expect(fleet[3].hardState == HardState(term: 2, vote: nil))
    }

    @Test func `a member obeys TimeoutNow only from the leader of its current term`() {
        let fleet = elected()
        fleet.step(2, .message(.timeoutNow(TimeoutNow(term: 1)), from: Fleet.uid(3)))
        fleet.step(2, .message(.timeoutNow(TimeoutNow(term: 0)), from: Fleet.uid(1)))
        fleet.step(2, .message(.timeoutNow(TimeoutNow(term: 2)), from: Fleet.uid(1)))
        #expect(fleet[2].role == .follower)
        #expect(fleet[2].term == 1)
    }
}

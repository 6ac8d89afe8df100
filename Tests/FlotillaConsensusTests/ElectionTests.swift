import FlotillaConsensus
import FlotillaWire
import Testing

@Suite struct ElectionTests {
    @Test func `a member whose election is triggered becomes the leader of term 1`() {
        let fleet = Fleet(3)
        fleet.elect(1)
        #expect(fleet.leaders == [1])
        #expect(fleet[1].term == 1)
        #expect(fleet[1].readyToServe)
        for number in 1...3 {
            #expect(fleet[number].leader == Fleet.uid(1))
            #expect(fleet.log(of: number) == "1")
            #expect(fleet[number].commitIndex == 1)
        }
        #expect(fleet.notes[1]?.contains(.roleChanged(.leader)) == true)
        #expect(fleet.notes[2]?.last == .leaderChanged(Fleet.uid(1), term: 1))
    }

    @Test func `a new member waits at least ten election timeouts before it campaigns`() {
        let fleet = Fleet(3)
        fleet.advance(by: .milliseconds(4_999))
        #expect(fleet.sent.isEmpty)
        fleet.advance(by: .seconds(6))
        #expect(!fleet.sent.isEmpty)
    }

    @Test func `a recovered member campaigns within two election timeouts`() {
        let fleet = Fleet(3, logs: [1: "1 1", 2: "1 1", 3: "1 1"])
        fleet.advance(by: .milliseconds(499))
        #expect(fleet.sent.isEmpty)
        fleet.advance(by: .milliseconds(501))
        #expect(!fleet.sent.isEmpty)
    }

    @Test func `a sole voter elects itself, and commits an entry once the entry is durable`() {
        let fleet = Fleet(1)
        fleet.heldDisks = [1]
        fleet.step(1, .triggerElection)
        #expect(fleet[1].role == .candidate)
        fleet.sync(1)
        #expect(fleet[1].role == .leader)
        fleet.sync(1)
        #expect(fleet[1].readyToServe)
        fleet.propose(3, at: 1)
        #expect(fleet[1].commitIndex == 1)
        fleet.sync(1)
        #expect(fleet[1].commitIndex == 4)
        #expect(fleet.sent.isEmpty)
        #expect(fleet[1].deadline == nil)
    }

    @Test func `a sole voter becomes leader immediately after a restart`() {
        let fleet = Fleet(1, logs: [1: "1 1"])
        fleet.advance(by: .zero)
        #expect(fleet[1].role == .leader)
        let several = Fleet(3, logs: [1: "1 1", 2: "1 1", 3: "1 1"])
        several.advance(by: .zero)
        #expect((1...3).allSatisfy { several[$0].role == .follower })
    }

    @Test func `a candidate whose log ends in an earlier term or is shorter receives no vote`() {
        let fleet = Fleet(3, logs: [1: "1 1 1 1", 2: "1 2", 3: "1 2 2"], terms: [1: 2])
        fleet.campaign(3)
        for shorter in [1, 2] {
            fleet.crash(3)
            fleet.restart(3)
            #expect(fleet.log(of: shorter) == "1 2 2 3")
        }
        let behind = Fleet(3, logs: [1: "1 1 1 1", 2: "1 2", 3: "1 2 2"], terms: [1: 2])
        for number in [1, 2] {
            behind.crash(number == 1 ? 2 : 1)
            behind.step(number, .triggerElection)
            behind.settle()
            #expect(behind[number].role == .preCandidate)
            behind.restart(number == 1 ? 2 : 1)
        }
    }

    @Test func `triggering an election has no effect on a leader or a non-voter`() {
        let fleet = Fleet(3, nonVoters: [3])
        fleet.elect(1)
        let before = fleet.sent.count
        fleet.step(1, .triggerElection)
        fleet.step(3, .triggerElection)
        fleet.settle()
        #expect(fleet.sent.count == before)
        #expect(fleet.leaders == [1])
        fleet.crash(1)
        fleet.step(3, .triggerElection)
        #expect(fleet[3].role == .follower)
        #expect(fleet[3].deadline == nil, "a non-voter never campaigns")
    }

    @Test func `a crashed leader is replaced after a short random delay`() {
        let fleet = Fleet(3)
        fleet.elect(1)
        fleet.crash(1)
        let lost = fleet.now
        for _ in 0..<3 where fleet.leaders.isEmpty {
            guard let next = fleet.nextDeadline else { break }
            fleet.fire(next.number)
            fleet.settle()
        }
        #expect(fleet.leaders.count == 1)
        #expect(fleet.now - lost <= .milliseconds(60))
    }

    @Test(arguments: [[2, 3], [3, 2]]) func `simultaneous campaigns do not split the vote`(order: [Int]) {
        let fleet = Fleet(3)
        fleet.elect(1)
        fleet.crash(1)
        for number in order { fleet.step(number, .triggerElection) }
        fleet.settle()
        #expect(fleet.leaders == [3])
        #expect(fleet[3].term == 2)
    }

    @Test func `a member whose pre-vote was rejected too early is elected as soon as another member campaigns`() {
        let fleet = Fleet(3)
        fleet.elect(1)
        fleet.loses = { $0.from == 1 || $0.to == 1 }
        fleet.step(3, .triggerElection)
        fleet.settle()
        #expect(fleet[3].role == .preCandidate)
        fleet.step(2, .triggerElection)
        fleet.settle()
        #expect(fleet[3].role == .leader)
    }

    @Test func `a pre-candidate that cannot win eventually grants its pre-vote to a rival with the same log`() {
        let fleet = Fleet(3)
        fleet.elect(1)
        fleet.crash(1)
        // Drop all messages from member 3 except its replies to vote requests.
        fleet.loses = { $0.from == 3 && !$0.message.isVoteReply }
        fleet.step(3, .triggerElection)
        fleet.step(2, .triggerElection)
        fleet.settle()
        #expect(fleet.leaders.isEmpty)
        for _ in 0..<3 {
            fleet.advance(by: fleet.settings.electionTimeout / 4)
            fleet.settle()
        }
        #expect(fleet.leaders == [2])
    }

    @Test(arguments: [true, false]) func `a candidate retries early if no member can win its term`(isThirdUp: Bool) {
        let fleet = Fleet(3, logs: [1: "1 1"])
        if !isThirdUp { fleet.crash(3) }
        fleet.step(1, .triggerElection)
        let promise = VoteReply(kind: .preVote, term: 2, granted: true)
        fleet.step(1, .message(.voteReply(promise), from: Fleet.uid(2)))
        #expect(fleet[1].role == .candidate)
        let refusal = VoteReply(kind: .vote, term: 2, granted: false)
        fleet.step(1, .message(.voteReply(refusal), from: Fleet.uid(2)))
        fleet.advance(by: fleet.settings.electionTimeout / 4)
        #expect(fleet[1].role == (isThirdUp ? .candidate : .preCandidate))
        #expect(fleet[1].term == 2)
    }

    @Test func `a campaigning member becomes a follower when another member is elected`() {
        let fleet = Fleet(3)
        fleet.loses = { $0.message.isVoteReply }
        fleet.step(2, .triggerElection)
        fleet.settle()
        fleet.loses = { _ in false }
        fleet.elect(1)
        #expect(fleet[2].role == .follower)
        #expect(fleet[2].leader == Fleet.uid(1))
    }

    @Test func `a voter that becomes reachable during a campaign is asked for its vote immediately`() {
        let fleet = Fleet(3)
        fleet.isolate(1)
        fleet.step(1, .triggerElection)
        fleet.lose()
        fleet.heal()
        fleet.settle()
        #expect(fleet.leaders == [1])
    }

    @Test func `a candidate whose requests are lost resends them in the same campaign`() {
        let fleet = Fleet(3)
        fleet.loses = { $0.message.isVoteRequest }
        fleet.step(1, .triggerElection)
        fleet.settle()
        fleet.loses = { _ in false }
        fleet.advance(by: fleet.settings.electionTimeout / 4)
        fleet.settle()
        #expect(fleet.leaders == [1])
        #expect(fleet[1].term == 1)
    }

    @Test func `a candidate resends its request only to the voters that have not granted it`() {
        let fleet = Fleet(5)
        fleet.loses = { $0.message.isVoteRequest && $0.to > 2 }
        fleet.step(1, .triggerElection)
        fleet.settle()
        let before = fleet.sent.count
        fleet.advance(by: fleet.settings.electionTimeout / 4)
        let asked = fleet.sent[before...].filter { $0.from == 1 && $0.message.isVoteRequest }.map(\.to)
        #expect(asked.sorted() == [3, 4, 5])
    }
}

import FlotillaWire
import Testing

@testable import FlotillaConsensus

/// Tests votes that arrive after their election is over.
@Suite struct LateVoteTests {
    private func isVoteRequest(_ message: ConsensusMessage) -> Bool {
        if case .voteRequest(let request) = message { request.kind == .vote } else { false }
    }

    private func isVoteReply(_ message: ConsensusMessage) -> Bool {
        if case .voteReply(let reply) = message { reply.kind == .vote && reply.granted } else { false }
    }

    @Test func `a delayed vote does not elect a second leader in a term that already has a leader`() {
        let fleet = Fleet(5)
        // Members 1 and 2 campaign in the same term. Member 4 votes for member 1, but its reply is delayed. Members 3
        // and 5 vote for member 2.
        fleet.loses = { envelope in
            if isVoteRequest(envelope.message) { return (envelope.to == 4) != (envelope.from == 1) }
            return isVoteReply(envelope.message) && envelope.to == 1
        }
        fleet.step(1, .triggerElection)
        fleet.step(2, .triggerElection)
        fleet.settle()
        #expect(fleet.leaders == [2])
        let late = fleet.sent.filter { isVoteReply($0.message) && $0.from == 4 && $0.to == 1 }
        #expect(late.count == 1)
        fleet.loses = { _ in false }
        #expect(fleet[1].leader == Fleet.uid(2))
        #expect(fleet.change(.remove(Fleet.uid(3)), at: 2) == nil)
        fleet.settle()
        #expect(fleet.change(.remove(Fleet.uid(5)), at: 2) == nil)
        fleet.settle()
        #expect(fleet[1].configuration.voters.count == 3)
        fleet.cut(1, from: [2])
        fleet.fire(1)
        fleet.settle()
        #expect(fleet[1].role == .preCandidate)
        #expect(fleet[1].term == fleet[2].term)
        for envelope in late { fleet.deliver(envelope) }
        #expect(fleet.leaders == [2])
    }

    @Test func `a vote delayed by a slow disk does not re-elect a restarted leader in the same term`() {
        let fleet = Fleet(3)
        fleet.heldDisks = [3]
        fleet.elect(1)
        // Member 3's node has detected that its disk is stalled.
        fleet.step(3, .unfitToLead(true))
        // Propose a command that will be in all logs, but durable only on member 2, when members 1 and 2 crash.
        fleet.heldDisks = [1, 3]
        fleet.propose(at: 1)
        fleet.settle()
        // Member 3 acknowledges nothing until its term is durable, so the leader sends it the command only after a
        // reconnection.
        fleet.step(1, .peerUp(Fleet.uid(3)))
        fleet.settle()
        #expect(fleet.log(of: 3) == "1 1")
        fleet.crash(2)
        fleet.crash(1)
        fleet.heldDisks = [3]
        fleet.restart(1)
        #expect(fleet.log(of: 1) == "1")
        fleet.advance(by: .seconds(1))
        fleet.settle()
        #expect(fleet[1].role == .preCandidate)
        #expect(fleet[1].term == 1)
        fleet.heldDisks = []
        fleet.sync(3)
        fleet.settle()
        #expect(fleet[1].role != .leader, "server 1 leads term \(fleet[1].term) a second time, with a shorter log")
        fleet.checker.checkLogMatching(fleet.logs, members: fleet.members)
    }
}

import FlotillaWire
import Testing

@testable import FlotillaConsensus

/// Votes that arrive after their term has moved on.
@Suite struct LateVoteTests {
    private func isVoteRequest(_ message: ConsensusMessage) -> Bool {
        if case .voteRequest(let request) = message { request.kind == .vote } else { false }
    }

    private func isVoteReply(_ message: ConsensusMessage) -> Bool {
        if case .voteReply(let reply) = message { reply.kind == .vote && reply.granted } else { false }
    }

    @Test func `a late vote elects nobody in a term that another leads`() {
        let fleet = Fleet(5)
        // Servers 1 and 2 campaign in the same term. Server 1 gets the vote of 4, whose reply is late, and 2 those of 3
        // and 5.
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

    @Test func `a vote that was written slowly does not elect a leader again that has lost entries of that term`() {
        let fleet = Fleet(3)
        fleet.heldDisks = [3]
        fleet.elect(1)
        // Its node has noticed that its disk stalls.
        fleet.step(3, .unfitToLead(true))
        // The command is in all logs, but only on the disk of server 2 when 1 and 2 go down.
        fleet.heldDisks = [1, 3]
        fleet.propose(at: 1)
        fleet.settle()
        // Server 3 acknowledges nothing before its term is durable, so only a new connection brings it the command.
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

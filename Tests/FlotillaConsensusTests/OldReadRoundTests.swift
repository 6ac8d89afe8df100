import FlotillaWire
import Testing

@testable import FlotillaConsensus

/// Every link delivers in order, as a connection does. Only the link between 1 and 2 is slow.
@Suite struct OldReadRoundTests {
    /// - Parameter isOldVersion: whether server 2 repeats the old round number in its reply, as the first release does.
    @Test(arguments: [false, true])
    func `an old round that is answered in a later term does not confirm that term's leader`(isOldVersion: Bool) throws
    {
        let fleet = Fleet(3)
        fleet.elect(1)

        // Term 1: server 1 leads and asks both others to confirm a read. Server 3 does; the message to 2 is delayed.
        fleet.step(1, .read(token: 1))
        fleet.flush(1)
        var slow = fleet.removeMessages { $0.from == 1 && $0.to == 2 }
        guard slow.count == 1, case .readRound(let old) = slow[0].message else {
            Issue.record("no read round: \(slow)")
            return
        }
        func talk() {
            while !fleet.network.isEmpty {
                slow += fleet.removeMessages { $0.from == 1 && $0.to == 2 }
                fleet.deliverRound()
            }
        }
        talk()

        // Leadership goes from 1 to 3 (term 2) and back to 1 (term 3), as when node 1 is drained for a moment.
        fleet.step(1, .transferLeadership(to: Fleet.uid(3), giveUpAt: fleet.now + .seconds(5)))
        talk()
        #expect(fleet.leaders == [3])
        fleet.step(3, .transferLeadership(to: Fleet.uid(1), giveUpAt: fleet.now + .seconds(5)))
        talk()
        #expect(fleet.leaders == [1] && fleet[1].term == 3)

        // Server 2 hears that 3 leads no more, asks for votes, is refused by 3, and so learns of term 3.
        fleet.step(2, .peerState(Fleet.uid(3), term: 3, leader: Fleet.uid(1)))
        var back = [Envelope]()
        fleet.fire(2)
        back += fleet.removeMessages { $0.from == 2 && $0.to == 1 }
        talk()
        #expect(fleet[2].term == 3 && fleet[2].role == .follower)

        // Now the round of term 1 arrives at 2, which answers it. The reply is delayed.
        fleet.deliver(slow.removeFirst())
        var answers = fleet.removeMessages { $0.from == 2 && $0.to == 1 }
        #expect(answers.last?.message == .readRoundReply(ReadRound(term: 3, round: 0)))
        if isOldVersion { answers[answers.count - 1].message = .readRoundReply(ReadRound(term: 3, round: old.round)) }
        back += answers

        // Server 3 loses its connection to 1. 2 and 3 elect another leader, which commits more.
        fleet.cuts.insert([1, 3])
        fleet.step(3, .peerDown(Fleet.uid(1)))
        fleet.step(2, .peerDown(Fleet.uid(1)))
        func talkWithout1() {
            while !fleet.network.isEmpty {
                slow += fleet.removeMessages { $0.from == 1 && $0.to == 2 }
                back += fleet.removeMessages { $0.from == 2 && $0.to == 1 }
                fleet.deliverRound()
            }
        }
        fleet.step(3, .triggerElection)
        talkWithout1()
        #expect(fleet.leaders == [1, 3])
        let acknowledged = fleet.propose(5, at: 3)
        talkWithout1()
        #expect(fleet[3].commitIndex >= acknowledged ?? 0)

        // Server 1 does not know yet that it was deposed. A read there starts a round of term 3.
        fleet.notes = [:]
        fleet.checker.noteRead(2)
        fleet.step(1, .read(token: 2))
        fleet.flush(1)
        while !back.isEmpty, !back[0].message.isReadRoundReply { fleet.deliver(back.removeFirst()) }
        fleet.deliver(back.removeFirst())
        let isAnswered = fleet.notes[1]?.contains { if case .readReady = $0 { true } else { false } } == true
        #expect(!isAnswered, "a deposed leader answers a consistent query")
    }
}

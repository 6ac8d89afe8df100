import FlotillaWire
import Testing

@testable import FlotillaConsensus

/// Tests delayed replies to read rounds. Every link delivers messages in order, like a TCP connection. Only the link
/// between members 1 and 2 is slow.
@Suite struct OldReadRoundTests {
    /// - Parameter isOldVersion: Whether member 2 echoes the old round number in its reply, as the first release does.
    @Test(arguments: [false, true])
    func `a reply to a read round from an earlier term does not confirm a later leadership`(isOldVersion: Bool) throws {
        let fleet = Fleet(3)
        fleet.elect(1)

        // In term 1, the leader (member 1) asks both followers to confirm a read. Member 3 confirms it, and the message
        // to member 2 is delayed.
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

        // Transfer leadership from member 1 to member 3 (term 2) and back (term 3), as when node 1 is briefly drained.
        fleet.step(1, .transferLeadership(to: Fleet.uid(3), giveUpAt: fleet.now + .seconds(5)))
        talk()
        #expect(fleet.leaders == [3])
        fleet.step(3, .transferLeadership(to: Fleet.uid(1), giveUpAt: fleet.now + .seconds(5)))
        talk()
        #expect(fleet.leaders == [1] && fleet[1].term == 3)

        // Member 2 learns that member 3 is no longer leader, and campaigns. Member 3's rejection informs it of term 3.
        fleet.step(2, .peerState(Fleet.uid(3), term: 3, leader: Fleet.uid(1)))
        var back = [Envelope]()
        fleet.fire(2)
        back += fleet.removeMessages { $0.from == 2 && $0.to == 1 }
        talk()
        #expect(fleet[2].term == 3 && fleet[2].role == .follower)

        // The read round from term 1 now reaches member 2. Its reply is delayed.
        fleet.deliver(slow.removeFirst())
        var answers = fleet.removeMessages { $0.from == 2 && $0.to == 1 }
        #expect(answers.last?.message == .readRoundReply(ReadRound(term: 3, round: 0)))
        if isOldVersion { answers[answers.count - 1].message = .readRoundReply(ReadRound(term: 3, round: old.round)) }
        back += answers

        // Members 2 and 3 lose their connections to member 1, and elect member 3, which commits more entries.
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

        // Member 1 does not know yet that it was deposed, so a read on member 1 starts a round in term 3.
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

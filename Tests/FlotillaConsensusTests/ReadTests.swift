import FlotillaConsensus
import FlotillaWire
import Testing

@Suite struct ReadTests {
    private func elected(_ count: Int = 3) -> Fleet {
        let fleet = Fleet(count)
        fleet.elect(1)
        fleet.notes = [:]
        return fleet
    }

    @Test func `a query is answered without a log entry once a majority has confirmed the leader`() {
        let fleet = elected()
        fleet.propose(4, at: 1)
        fleet.settle()
        fleet.step(1, .read(token: 7))
        #expect(fleet.notes[1] == nil)
        fleet.settle()
        #expect(fleet.notes[1] == [.readReady(token: 7, index: 5)])
        #expect(fleet.log(of: 1) == "1 1 1 1 1")
    }

    @Test func `a sole voter answers a query without sending messages`() {
        let fleet = elected(1)
        fleet.step(1, .read(token: 7))
        fleet.flush(1)
        #expect(fleet.notes[1] == [.readReady(token: 7, index: 1)])
    }

    @Test func `waiting queries share a read round, and queries that arrive during it wait for the next round`() {
        let fleet = elected()
        fleet.step(1, .read(token: 1))
        fleet.step(1, .read(token: 2))
        fleet.flush(1)
        fleet.step(1, .read(token: 3))
        fleet.flush(1)
        #expect(fleet.network.filter { $0.message.isReadRound }.count == 2, "one round to two voters")
        fleet.deliverRound()
        let answers = fleet.removeMessages { $0.message.isReadRoundReply }
        fleet.deliver(answers[0])
        #expect(fleet.notes[1] == [.readReady(token: 1, index: 1), .readReady(token: 2, index: 1)])
        fleet.deliver(answers[1])
        #expect(fleet.notes[1]?.count == 2, "the late answer to the first round says nothing about the second")
        fleet.settle()
        #expect(fleet.notes[1]?.last == .readReady(token: 3, index: 1))
    }

    @Test func `a partitioned leader answers a query only after it reaches a majority again`() {
        let fleet = elected()
        fleet.isolate(1)
        fleet.step(1, .read(token: 7))
        fleet.settle()
        #expect(fleet.notes[1] == nil)
        fleet.heal()
        fleet.settle()
        #expect(fleet.notes[1] == [.readReady(token: 7, index: 1)])
    }

    @Test func `a query at a new leader waits for the noop of its term`() {
        let fleet = elected()
        fleet.propose(2, at: 1)
        fleet.loses = { $0.message.isCommitNotice }
        fleet.settle()
        fleet.crash(1)
        fleet.loses = { $0.message.isAppendEntries }
        fleet.campaign(2)
        #expect(!fleet[2].readyToServe)
        fleet.step(2, .read(token: 7))
        fleet.settle()
        #expect(
            fleet.notes[2]?.last == .readReady(token: 7, index: 4), "the noop's index, behind all that is committed")
    }

    @Test func `queries are aborted when leadership is lost`() {
        let fleet = elected()
        fleet.isolate(1)
        fleet.step(1, .read(token: 1))
        fleet.flush(1)
        fleet.step(1, .read(token: 2))
        fleet.advance(by: .milliseconds(500))
        #expect(fleet.notes[1]?.prefix(2) == [.readAborted(token: 1), .readAborted(token: 2)])
    }

    @Test func `a reply to a previous leader's read round does not confirm the new leader`() {
        let fleet = elected(5)
        fleet.step(1, .read(token: 1))
        fleet.flush(1)
        fleet.deliverRound()
        let old = fleet.removeMessages { $0.message.isReadRoundReply }
        #expect(old.count == 4)
        fleet.crash(1)
        fleet.elect(2)
        fleet.isolate(2)
        fleet.step(2, .read(token: 2))
        fleet.flush(2)
        for envelope in old {
            fleet.step(2, .message(envelope.message, from: Fleet.uid(envelope.from)))
        }
        #expect(fleet.notes[2]?.contains(.readReady(token: 2, index: 2)) == false)
    }

    @Test func `a deposed leader that is unaware of the new leader answers no query`() {
        let fleet = elected()
        for number in [2, 3] {
            fleet.cuts.insert([1, number])
            fleet.step(number, .peerDown(Fleet.uid(1)))
        }
        fleet.elect(2)
        fleet.propose(at: 2)
        fleet.settle()
        #expect(fleet.leaders == [1, 2])
        fleet.step(1, .read(token: 1))
        fleet.settle()
        fleet.cuts = []
        fleet.advance(by: .milliseconds(500))
        fleet.settle()
        #expect(fleet.notes[1]?.first == .readAborted(token: 1))
        #expect(fleet.leaders == [2])
    }

    @Test func `replies from non-voters do not confirm a read round`() {
        let fleet = Fleet(4, nonVoters: [3, 4])
        fleet.elect(1)
        fleet.notes = [:]
        fleet.isolate(2)
        fleet.step(1, .read(token: 1))
        fleet.settle()
        let round = ReadRound(term: 1, round: 1)
        fleet.step(1, .message(.readRoundReply(round), from: Fleet.uid(3)))
        fleet.step(1, .message(.readRoundReply(round), from: Fleet.uid(4)))
        fleet.step(1, .message(.readRoundReply(round), from: Fleet.uid(9)))
        #expect(fleet.notes[1] == nil)
    }

    @Test func `a read round whose messages were lost is resent after an election timeout`() {
        let fleet = elected()
        fleet.step(1, .read(token: 1))
        fleet.flush(1)
        fleet.lose()
        fleet.advance(by: .milliseconds(500))
        #expect(fleet.network.filter { $0.message.isReadRound }.count == 2)
        fleet.settle()
        #expect(fleet.notes[1] == [.readReady(token: 1, index: 1)])
        #expect(fleet[1].deadline == nil)
    }

    @Test func `a follower obtains the read index of a query from the leader`() {
        let fleet = elected()
        fleet.propose(4, at: 1)
        fleet.settle()
        fleet.step(2, .read(token: 7))
        #expect(fleet.notes[2] == nil)
        fleet.settle()
        #expect(fleet.notes[2] == [.readReady(token: 7, index: 5)])
    }

    @Test func `a follower aborts a query if it knows no leader or loses contact with the leader`() {
        let fleet = elected()
        fleet.step(2, .read(token: 1))
        fleet.step(2, .peerDown(Fleet.uid(1)))
        #expect(fleet.notes[2]?.first == .readAborted(token: 1))
        fleet.step(2, .read(token: 2))
        #expect(fleet.notes[2]?.last == .readAborted(token: 2))
        fleet.settle()
        #expect(fleet.notes[2]?.contains(.readReady(token: 1, index: 1)) == false, "the late answer is not used")
    }

    @Test func `a follower's query is aborted if the member that it asked is no longer the leader`() {
        let fleet = elected()
        fleet.step(2, .read(token: 1))
        fleet.isolate(1)
        fleet.cuts = []
        fleet.advance(by: .milliseconds(500))
        fleet.settle()
        #expect(fleet.notes[2]?.contains(.readAborted(token: 1)) == true)
    }

    /// A node drops the messages of a node that it considers down, for example after a long pause. When contact
    /// resumes, it reports its members' terms and leaders, which arrive here as `peerState`.
    @Test func `a follower resends its read index request when the leader's node may have dropped it`() {
        let fleet = elected()
        fleet.step(2, .read(token: 1))
        fleet.lose()
        fleet.step(2, .peerState(Fleet.uid(1), term: fleet[1].term, leader: Fleet.uid(1)))
        fleet.settle()
        #expect(fleet.notes[2]?.contains(.readReady(token: 1, index: 1)) == true)
    }

    /// The request was in flight when the follower crashed. The read index in its reply is too old for a query that the
    /// follower starts after restarting.
    @Test func `the reply to a read index request from before a crash does not answer a later query`() {
        let fleet = elected()
        fleet.step(2, .read(token: 1))
        let old = fleet.removeMessages { if case .readIndexRequest = $0.message { true } else { false } }
        fleet.crash(2)
        fleet.restart(2)
        fleet.settle()
        for envelope in old { fleet.deliver(envelope) }
        fleet.deliverRound()
        fleet.deliverRound()
        let reply = fleet.removeMessages { if case .readIndexReply = $0.message { true } else { false } }
        #expect(reply.count == 1)
        fleet.propose(5, at: 1)
        fleet.settle()
        fleet.step(2, .read(token: 2))
        for envelope in reply { fleet.deliver(envelope) }
        #expect(fleet.notes[2]?.contains(.readReady(token: 2, index: 1)) != true)
        fleet.settle()
        #expect(fleet.notes[2]?.last == .readReady(token: 2, index: 6))
    }

    /// Completes a round with the reply of member 3 while another query waits, so that the next round starts at once.
    private func startFollowingRound(_ fleet: Fleet) {
        fleet.step(1, .read(token: 1))
        fleet.flush(1)
        fleet.step(1, .read(token: 2))
        fleet.deliverRound()
        for reply in fleet.removeMessages({ $0.message.isReadRoundReply }) where reply.from == 3 {
            fleet.deliver(reply)
        }
        fleet.flush(1)
    }

    private func askedMembers(_ fleet: Fleet) -> [Int] { fleet.network.filter(\.message.isReadRound).map(\.to) }

    @Test func `under load, a round asks only the majority that completed the previous round`() {
        let fleet = elected()
        startFollowingRound(fleet)
        #expect(askedMembers(fleet) == [3])
        #expect(fleet.notes[1]?.count == 1, "the reply to the previous round does not count again")
        fleet.settle()
        #expect(fleet.notes[1]?.last == .readReady(token: 2, index: 1))
        fleet.step(1, .read(token: 3))
        fleet.flush(1)
        #expect(askedMembers(fleet) == [3], "although the read did not wait for the previous round")
        fleet.settle()
        fleet.advance(by: .milliseconds(2))
        fleet.step(1, .read(token: 4))
        fleet.flush(1)
        #expect(askedMembers(fleet) == [2, 3], "after a pause")
    }

    @Test func `a round asks the other voters if the quickest voter is silent for two milliseconds`() {
        let fleet = elected()
        startFollowingRound(fleet)
        fleet.loses = { $0.to == 3 }
        fleet.settle()
        #expect(fleet.notes[1]?.count == 1)
        fleet.advance(by: .milliseconds(2))
        fleet.settle()
        #expect(fleet.notes[1]?.last == .readReady(token: 2, index: 1))
    }

    @Test func `under lasting load, one round in 64 asks all voters`() {
        let fleet = elected()
        startFollowingRound(fleet)
        var counts: [Int] = []
        for token in 3..<UInt64(3 + 128) {
            counts.append(askedMembers(fleet).count)
            fleet.step(1, .read(token: token))
            fleet.deliverRound()
            if let first = fleet.removeMessages({ $0.message.isReadRoundReply }).first { fleet.deliver(first) }
            fleet.flush(1)
        }
        #expect(counts.count { $0 == 2 } == 2 && counts.count { $0 == 1 } == 126)
    }
}

import FlotillaConsensus
import FlotillaWire
import Testing

@Suite struct SnapshotTests {
    private func offers(_ fleet: Fleet, to number: Int) -> [InstallSnapshot] {
        fleet.sent.filter { $0.to == number }.compactMap {
            if case .installSnapshot(let offer) = $0.message { offer } else { nil }
        }
    }

    /// Returns a cluster in which the partitioned member 3 lacks entries that the leader has compacted.
    private func fleetWithStraggler() -> Fleet {
        let fleet = Fleet(3)
        fleet.elect(1)
        fleet.isolate(3)
        fleet.propose(5, at: 1)
        fleet.settle()
        fleet.compact(1)
        return fleet
    }

    @Test func `a follower whose next entry is no longer in the log gets a snapshot`() {
        let fleet = fleetWithStraggler()
        fleet.heal()
        fleet.settle()
        #expect(offers(fleet, to: 3).map(\.index) == [6])
        #expect(fleet[3].commitIndex == 6 && fleet[3].logTerms.baseIndex == 6)
        fleet.propose(2, at: 1)
        fleet.settle()
        #expect(fleet.logs[3]?.entries == fleet.logs[1]?.entries)
        #expect(fleet[3].commitIndex == 8)
    }

    @Test func `nothing else is sent to a follower that waits for a snapshot`() {
        let fleet = fleetWithStraggler()
        fleet.loses = { $0.message.isInstallSnapshot }
        fleet.heal()
        fleet.settle()
        let before = fleet.sent.count
        fleet.propose(3, at: 1)
        fleet.settle()
        fleet.advance(by: .seconds(3))
        #expect(fleet.sentSince(before, from: 1).allSatisfy { !$0.isInstallSnapshot })
        #expect(fleet.sent[before...].filter { $0.from == 1 && $0.to == 3 }.isEmpty)
        fleet.loses = { _ in false }
        fleet.step(1, .snapshotEnded(Fleet.uid(3)))
        fleet.flush(1)
        fleet.settle()
        #expect(fleet[3].commitIndex == 9)
    }

    @Test func `a snapshot replaces the whole log of a follower whose log conflicts with it`() {
        let fleet = Fleet(3, logs: [1: "1 2 2 2", 2: "1 2 2 2", 3: "1 1 1 1 1 1"])
        fleet.isolate(3)
        fleet.elect(1)
        fleet.settle()
        fleet.compact(1)
        fleet.heal()
        fleet.settle()
        #expect(fleet.log(of: 3) == fleet.log(of: 1))
        #expect(fleet[3].logEpoch > .zero)
        #expect(fleet[3].durableIndex == 5)
    }

    @Test func `a follower that has a snapshot's last entry keeps its log`() {
        let fleet = Fleet(3)
        fleet.elect(1)
        fleet.propose(4, at: 1)
        fleet.settle()
        fleet.loses = { $0.message.isCommitNotice }
        fleet.propose(2, at: 1)
        fleet.settle()
        let entries = fleet.logs[2]?.entries
        let commit = fleet[2].commitIndex
        #expect(commit < 7)
        fleet.step(2, .message(.installSnapshot(.init(term: 1, index: 7, indexTerm: 1)), from: Fleet.uid(1)))
        #expect(fleet[2].commitIndex == 7 && fleet[2].logEpoch == .zero)
        #expect(fleet.logs[2]?.entries == entries)
    }

    @Test func `an installed snapshot compacts the log even if its entries are already committed`() {
        let fleet = Fleet(3)
        fleet.elect(1)
        fleet.propose(5, at: 1)
        fleet.settle()
        #expect(fleet[2].commitIndex == 6 && fleet[2].logTerms.baseIndex == 0)
        fleet.step(
            2,
            .snapshotInstalled(
                index: 4, term: 1, configuration: (0, fleet[2].configuration)))
        #expect(fleet[2].logTerms.baseIndex == 4 && fleet[2].lastIndex == 6)
    }

    /// The member is a learner according to its own log, and loses contact with the leader while it installs the
    /// snapshot.
    @Test func `a learner that a snapshot promotes to a voter campaigns if no leader is known`() throws {
        var server = RaftServer(
            uid: Fleet.uid(3), settings: RaftSettings(),
            recovered: .fresh(Fleet.configuration([1, 2, 3], nonVoters: [3])), seed: 1, now: .zero)
        var actions = Actions()
        let offer = InstallSnapshot(term: 1, index: 7, indexTerm: 1)
        let installed = (index: LogIndex(6), configuration: Fleet.configuration([1, 2, 3]))
        let events: [Event] = [
            .peerUp(Fleet.uid(1)), .message(.installSnapshot(offer), from: Fleet.uid(1)),
            .hardStateDurable(HardState(term: 1, vote: nil)), .peerDown(Fleet.uid(1)),
            .snapshotInstalled(index: 7, term: 1, configuration: installed),
        ]
        for event in events { server.step(event, now: .zero, actions: &actions) }
        #expect(server.configuration.isVoter(Fleet.uid(3)) && server.leader == nil)
        let deadline = try #require(server.deadline, "it waits for nothing")
        server.step(.tick, now: deadline, actions: &actions)
        #expect(server.role == .preCandidate)
    }

    @Test func `a follower answers the offer of an already committed snapshot with its match index`() {
        let fleet = Fleet(3)
        fleet.elect(1)
        fleet.propose(4, at: 1)
        fleet.settle()
        let before = fleet.sent.count
        fleet.step(2, .message(.installSnapshot(.init(term: 1, index: 3, indexTerm: 1)), from: Fleet.uid(1)))
        guard case .appendReply(let reply)? = fleet.sentSince(before, from: 2).first else {
            Issue.record("no answer")
            return
        }
        #expect(reply.outcome == .matched(5))
    }

    @Test func `a snapshot offer from an earlier term is rejected, and an invalid offer is ignored`() {
        let fleet = Fleet(3)
        fleet.elect(1)
        fleet.crash(1)
        fleet.elect(2)
        let before = fleet.sent.count
        fleet.step(3, .message(.installSnapshot(.init(term: 1, index: 9, indexTerm: 1)), from: Fleet.uid(1)))
        guard case .appendReply(let reply)? = fleet.sentSince(before, from: 3).first else {
            Issue.record("no answer")
            return
        }
        #expect(reply.outcome == .stale)
        fleet.step(3, .message(.installSnapshot(.init(term: 2, index: 9, indexTerm: 3)), from: Fleet.uid(2)))
        fleet.step(
            3, .message(.installSnapshot(.init(term: 2, index: LogIndex(.max), indexTerm: 2)), from: Fleet.uid(2)))
        #expect(fleet.sentSince(before, from: 3).count == 1)
    }

    @Test func `entries that are not in memory are fetched before they are sent`() {
        let fleet = Fleet(3)
        fleet.elect(1)
        fleet.isolate(3)
        fleet.propose(20, at: 1)
        fleet.settle()
        fleet.logs[1]?.memoryStart = 20
        fleet.heal()
        fleet.settle()
        #expect(fleet.logs[1]?.fetched == 2)
        #expect(fleet[3].commitIndex == 21)
    }

    @Test func `a restarted member resumes from its snapshot`() {
        let fleet = fleetWithStraggler()
        fleet.propose(1, at: 1)
        fleet.settle()
        fleet.crash(1)
        fleet.restart(1)
        #expect(fleet[1].logTerms.baseIndex == 6 && fleet[1].commitIndex == 6)
        fleet.heal()
        fleet.elect(1)
        #expect(fleet[3].commitIndex == fleet[1].commitIndex && fleet[3].commitIndex > 7)
    }
}

extension ConsensusMessage {
    fileprivate var isInstallSnapshot: Bool { if case .installSnapshot = self { true } else { false } }
}

import FlotillaConsensus
import FlotillaWire
import Testing

/// Tests messages with impossible terms or indexes. A member must ignore them without trapping.
@Suite struct EdgeNumberTests {
    private func messages(in term: Term) -> [ConsensusMessage] {
        [
            .appendReply(AppendReply(term: term, outcome: .stale)),
            .commitNotice(CommitNotice(term: term, commitIndex: 1)),
            .voteRequest(VoteRequest(kind: .vote, term: term, lastIndex: 9, lastTerm: term)),
            .voteRequest(VoteRequest(kind: .transfer, term: term, lastIndex: 9, lastTerm: term)),
            .voteReply(VoteReply(kind: .vote, term: term, granted: false)),
            .readRound(ReadRound(term: term, round: 1)),
            .readRoundReply(ReadRound(term: term, round: 1)),
            .readIndexRequest(ReadIndexRequest(term: term, id: 1)),
            .installSnapshot(InstallSnapshot(term: term, index: 9, indexTerm: 1)),
        ]
    }

    @Test func `every kind of message is ignored if its term is implausibly far ahead`() {
        let fleet = Fleet(3)
        fleet.elect(1)
        fleet.settle()
        let sent = fleet.sent.count
        for number in [1, 2] {
            for term in [Term(1 << 62), Term((1 << 32) + 2)] {
                for message in messages(in: term) { fleet.step(number, .message(message, from: Fleet.uid(3))) }
                let append = AppendEntries(term: term, previousIndex: 1, previousTerm: 1, commitIndex: 1, count: 0)
                fleet.step(number, .appendEntries(append, from: Fleet.uid(3), terms: [], configurations: []))
            }
            #expect(fleet[number].term == 1)
        }
        #expect(fleet.sent.count == sent && fleet.leaders == [1])
        fleet.step(2, .message(messages(in: Term((1 << 32) + 1))[0], from: Fleet.uid(3)))
        #expect(fleet[2].term == Term((1 << 32) + 1), "no election is so far behind that it can't be caught up with")
    }

    /// A member can have the maximum term on disk if an earlier release accepted that term from a message.
    @Test func `a member at the maximum term requests no votes`() {
        let last = Term(Limits.position)
        let fleet = Fleet(3, terms: [1: last])
        fleet.step(1, .triggerElection)
        fleet.advance(by: .seconds(5))
        #expect(!fleet.sent.contains { if case .voteRequest = $0.message { $0.from == 1 } else { false } })
        #expect(fleet[1].term == last)
        fleet.elect(2)
        #expect(fleet.leaders == [2])
    }

    @Test func `a snapshot offer is ignored if its index leaves too few indexes for later entries`() {
        let fleet = Fleet(3)
        fleet.elect(1)
        fleet.settle()
        var server = fleet[2]
        func isWanted(_ index: UInt64) -> Bool {
            var actions = Actions()
            let offer = InstallSnapshot(term: 1, index: LogIndex(index), indexTerm: 1)
            server.step(.message(.installSnapshot(offer), from: Fleet.uid(1)), now: fleet.now, actions: &actions)
            return actions.list.contains { if case .wantSnapshot = $0 { true } else { false } }
        }
        #expect(isWanted(Limits.position / 2))
        #expect(!isWanted(Limits.position / 2 + 1) && !isWanted(Limits.position))
    }

    /// Returns a member whose log is compacted through index 3 of term 5, followed by `last` more entries of term 5.
    private func server(behind last: Int = 0) throws -> RaftServer {
        var terms = LogTerms(baseIndex: 3, baseTerm: 5)
        if last > 0 { terms.append(count: last, term: 5) }
        let recovered = RecoveredState(
            hardState: HardState(term: 5, vote: nil), logTerms: terms,
            configurations: [(index: .zero, configuration: Fleet.configuration([1, 2, 3]))], commitFloor: 3)
        return RaftServer(uid: Fleet.uid(1), settings: RaftSettings(), recovered: recovered, seed: 1, now: .zero)
    }

    @Test(arguments: [0, 2])
    func `entries that follow a snapshot but have a lower term are reported as a contradiction`(behind: Int) throws {
        var server = try server(behind: behind)
        let append = AppendEntries(term: 7, previousIndex: 2, previousTerm: 1, commitIndex: 9, count: 3)
        var actions = Actions()
        server.step(
            .appendEntries(
                append, from: Fleet.uid(2), terms: [TermRun(first: 3, term: 1)], configurations: []),
            now: .zero, actions: &actions)
        #expect(actions.list.contains(.contradicted(index: 4)))
        #expect(server.lastIndex == LogIndex(3 + UInt64(behind)) && server.commitIndex == 3)
        #expect(server.violatedInvariant == nil)
    }

    @Test func `after a conflicting snapshot replaces the log, the commit index stays within the new log`() throws {
        var server = try server(behind: 6)
        var actions = Actions()
        let append = AppendEntries(term: 5, previousIndex: 9, previousTerm: 5, commitIndex: 4, count: 0)
        server.step(
            .appendEntries(append, from: Fleet.uid(2), terms: [], configurations: []), now: .zero, actions: &actions)
        let configuration = (index: LogIndex.zero, configuration: Fleet.configuration([1, 2, 3]))
        server.step(.snapshotInstalled(index: 6, term: 4, configuration: configuration), now: .zero, actions: &actions)
        #expect(server.lastIndex == 6 && server.violatedInvariant == nil)
        server.step(
            .message(.commitNotice(CommitNotice(term: 5, commitIndex: 9)), from: Fleet.uid(2)), now: .zero,
            actions: &actions)
        #expect(server.commitIndex == 6)
    }
}

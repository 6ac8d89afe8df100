import FlotillaConsensus
import FlotillaWire
import Testing

@Suite struct FollowingTests {
    /// Sends member 1 an `AppendEntries` from the leader of `term`, with entries whose terms are listed in `text`.
    private func append(
        _ fleet: Fleet, term: Term, after previous: LogIndex, of previousTerm: Term, _ text: String,
        commit: LogIndex = 0, from leader: Int = 2
    ) {
        let entries = Fleet.terms(text).enumerated().map { offset, term in
            SimulatedEntry(term: term, id: -Int(term.rawValue) * 1_000 - Int(previous.rawValue) - offset)
        }
        let message = AppendEntries(
            term: term, previousIndex: previous, previousTerm: previousTerm, commitIndex: commit, count: entries.count)
        fleet.step(
            1,
            .appendEntries(
                message, from: Fleet.uid(leader), terms: entries.runs(after: previous), configurations: []),
            entries: entries)
    }

    private func lastOutcome(_ fleet: Fleet) -> AppendReply.Outcome? {
        if case .appendReply(let reply)? = fleet.sent.last?.message { reply.outcome } else { nil }
    }

    @Test func `a duplicated, delayed or short AppendEntries does not truncate the follower's log`() {
        let fleet = Fleet(3)
        append(fleet, term: 1, after: 0, of: 0, "1 1 1 1")
        append(fleet, term: 1, after: 0, of: 0, "1 1 1 1")
        append(fleet, term: 1, after: 0, of: 0, "1 1")
        append(fleet, term: 1, after: 2, of: 1, "")
        #expect(fleet.log(of: 1) == "1 1 1 1")
        #expect(fleet[1].logEpoch == .zero)
        #expect(fleet.sent.count == 4, "each is answered")
        #expect(lastOutcome(fleet) == .matched(4))
    }

    @Test func `a follower truncates its log only from the first entry with a different term`() {
        let fleet = Fleet(3, logs: [1: "1 1 2 2 2"])
        append(fleet, term: 4, after: 1, of: 1, "1 2 4")
        #expect(fleet.log(of: 1) == "1 1 2 4")
        #expect(fleet[1].logEpoch == LogEpoch(1))
        #expect(lastOutcome(fleet) == .matched(4))
    }

    /// The follower keeps its entries after the probed index, because an empty probe does not show that they conflict,
    /// and the same leader may have sent them. However, it acknowledges only the entries that are known to match.
    @Test func `an empty AppendEntries is acknowledged and committed only through its previous index`() {
        let fleet = Fleet(3, logs: [1: "1 1 1 1", 2: "1 1 2", 3: "1 1 2"])
        append(fleet, term: 2, after: 2, of: 1, "", commit: 4)
        #expect(lastOutcome(fleet) == .matched(2))
        #expect(fleet[1].commitIndex == 2, "what follows is not known to be the leader's")
        append(fleet, term: 2, after: 2, of: 1, "2", commit: 3)
        #expect(fleet.log(of: 1) == "1 1 2")
        #expect(fleet[1].commitIndex == 3)
    }

    @Test func `an AppendEntries from an earlier term is rejected with the current term and changes nothing`() {
        let fleet = Fleet(3, logs: [1: "1 1"], terms: [1: 5])
        append(fleet, term: 4, after: 2, of: 1, "4", commit: 3)
        #expect(fleet.sent.map(\.message) == [.appendReply(AppendReply(term: 5, outcome: .stale))])
        #expect(fleet.log(of: 1) == "1 1")
        #expect(fleet[1].leader == nil)
    }

    @Test func `a conflict reply reports the last index at which the logs may match`() {
        let fleet = Fleet(3, logs: [1: "1 1 2 2 5 5"])
        append(fleet, term: 6, after: 6, of: 3, "6")
        #expect(lastOutcome(fleet) == .conflict(probe: 4, probeTerm: 2, lastIndex: 6))
        append(fleet, term: 6, after: 20, of: 5, "6")
        #expect(lastOutcome(fleet) == .conflict(probe: 6, probeTerm: 5, lastIndex: 6))
    }

    /// Such a message can arrive when members return after the cluster was recovered without them.
    @Test func `a message that contradicts committed entries is ignored`() throws {
        let fleet = Fleet(3, logs: [1: "1 1 1"])
        var server = RaftServer(
            uid: Fleet.uid(1), settings: fleet.settings, recovered: try #require(fleet.logs[1]).recovered, seed: 1,
            now: fleet.now)
        func append(after previous: LogIndex, _ terms: [TermRun], count: Int, commit: LogIndex) -> [Action] {
            let message = AppendEntries(
                term: 2, previousIndex: previous, previousTerm: 1, commitIndex: commit, count: count)
            var actions = Actions()
            server.step(
                .appendEntries(message, from: Fleet.uid(2), terms: terms, configurations: []), now: fleet.now,
                actions: &actions)
            return actions.list
        }
        _ = append(after: 3, [], count: 0, commit: 3)
        #expect(server.commitIndex == 3)
        let actions = append(after: 1, [TermRun(first: 2, term: 2)], count: 9, commit: 9)
        #expect(actions == [.contradicted(index: 2)], "the leader must not count it")
        #expect(server.commitIndex == 3 && server.lastIndex == 3)
    }

    @Test func `a second leader of the same term is ignored`() {
        let fleet = Fleet(3)
        append(fleet, term: 1, after: 0, of: 0, "1", from: 2)
        append(fleet, term: 1, after: 0, of: 0, "1 1", from: 3)
        #expect(fleet.log(of: 1) == "1")
        #expect(fleet[1].leader == Fleet.uid(2))
    }

    @Test func `a follower accepts entries from a leader that is not in its configuration`() {
        let fleet = Fleet(3)
        append(fleet, term: 3, after: 0, of: 0, "3", from: 9)
        #expect(fleet.log(of: 1) == "3")
        #expect(fleet[1].leader == Fleet.uid(9))
    }

    @Test func `a malformed AppendEntries is dropped without a reply`() {
        let fleet = Fleet(3, logs: [1: "1 1"])
        let bad: [(AppendEntries, [TermRun])] = [
            (AppendEntries(term: 2, previousIndex: 2, previousTerm: 1, commitIndex: 0, count: 2), []),
            (AppendEntries(term: 2, previousIndex: 2, previousTerm: 1, commitIndex: 0, count: -1), []),
            (
                AppendEntries(term: 2, previousIndex: 2, previousTerm: 1, commitIndex: 0, count: 1),
                [.init(first: 4, term: 2)]
            ),
            (
                AppendEntries(term: 2, previousIndex: 2, previousTerm: 1, commitIndex: 0, count: 1),
                [.init(first: 3, term: 3)]
            ),
            (AppendEntries(term: 2, previousIndex: 0, previousTerm: 1, commitIndex: 0, count: 0), []),
            (
                AppendEntries(term: 2, previousIndex: LogIndex(.max), previousTerm: 1, commitIndex: 0, count: 1),
                [.init(first: 0, term: 2)]
            ),
            (AppendEntries(term: Term(.max), previousIndex: 0, previousTerm: 0, commitIndex: 0, count: 0), []),
        ]
        for (message, terms) in bad {
            fleet.step(1, .appendEntries(message, from: Fleet.uid(2), terms: terms, configurations: []))
        }
        #expect(fleet.sent.isEmpty)
        #expect(fleet[1].term == 1)
    }
}

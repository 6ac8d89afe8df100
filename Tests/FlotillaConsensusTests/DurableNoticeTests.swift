import FlotillaConsensus
import FlotillaWire
import Testing

/// Tests what a follower acknowledges while its disk lags behind its log. A durability notice may arrive after its
/// entries were overwritten, and must not confirm the new entries. Both etcd's raft and Ra had this bug.
@Suite struct DurableNoticeTests {
    private func append(
        _ fleet: Fleet, term: Term, after previous: LogIndex, of previousTerm: Term, _ text: String, from leader: Int
    ) {
        let entries = Fleet.terms(text).map { SimulatedEntry(term: $0, id: Int($0.rawValue)) }
        let message = AppendEntries(
            term: term, previousIndex: previous, previousTerm: previousTerm, commitIndex: 0, count: entries.count)
        fleet.step(
            1,
            .appendEntries(message, from: Fleet.uid(leader), terms: entries.runs(after: previous), configurations: []),
            entries: entries)
    }

    private func matched(_ fleet: Fleet) -> [LogIndex] {
        fleet.sent.compactMap { envelope in
            guard case .appendReply(let reply) = envelope.message, case .matched(let index) = reply.outcome else {
                return nil
            }
            return index
        }
    }

    @Test func `a late durability notice confirms only the entries that were not overwritten`() {
        let fleet = Fleet(3)
        fleet.heldDisks = [1]
        append(fleet, term: 1, after: 0, of: 0, "1 1 1 1", from: 2)
        append(fleet, term: 2, after: 2, of: 1, "2 2", from: 3)
        fleet.sync(1, writes: 2)
        #expect(fleet[1].durableIndex == 2, "the notice spoke of four entries, of which two are gone")
        #expect(matched(fleet).isEmpty, "the record of term 2 is not durable yet")
        fleet.sync(1)
        #expect(fleet[1].durableIndex == 4)
        #expect(matched(fleet).last == 4)
        #expect(fleet.sent.allSatisfy { $0.to == 3 }, "only the leader of this term is told")
    }

    @Test func `the durability notice of an overwritten entry does not confirm its replacement (ABA)`() {
        let fleet = Fleet(3)
        fleet.heldDisks = [1]
        append(fleet, term: 1, after: 0, of: 0, "1", from: 2)
        append(fleet, term: 2, after: 0, of: 0, "2", from: 3)
        append(fleet, term: 3, after: 0, of: 0, "3", from: 2)
        // Deliver the durability notices of the first two writes while the third write is still pending.
        fleet.step(1, .hardStateDurable(HardState(term: 3, vote: nil)))
        fleet.step(1, .entriesDurable(epoch: LogEpoch(0), through: 1))
        fleet.step(1, .entriesDurable(epoch: LogEpoch(1), through: 1))
        #expect(fleet[1].durableIndex == .zero)
        #expect(matched(fleet).isEmpty)
        fleet.step(1, .entriesDurable(epoch: LogEpoch(2), through: 1))
        #expect(matched(fleet) == [1])
    }

    @Test func `a durability notice stays valid if the term has changed but the log was not truncated`() {
        let fleet = Fleet(3)
        fleet.heldDisks = [1]
        append(fleet, term: 1, after: 0, of: 0, "1 1", from: 2)
        append(fleet, term: 2, after: 2, of: 1, "2", from: 3)
        #expect(fleet[1].logEpoch == .zero)
        fleet.sync(1)
        #expect(fleet[1].durableIndex == 3)
        #expect(matched(fleet).last == 3)
    }

    @Test func `a follower does not acknowledge durable entries that are not known to match the leader's log`() {
        let fleet = Fleet(3, logs: [1: "1 1 1 1 1"])
        append(fleet, term: 2, after: 2, of: 1, "1", from: 2)
        #expect(matched(fleet) == [3])
        #expect(fleet[1].durableIndex == 5)
    }

    @Test func `a follower sends one acknowledgement for each durability notice`() {
        let fleet = Fleet(3)
        fleet.heldDisks = [1]
        append(fleet, term: 1, after: 0, of: 0, "1 1", from: 2)
        append(fleet, term: 1, after: 2, of: 1, "1", from: 2)
        #expect(matched(fleet).isEmpty)
        fleet.sync(1)
        #expect(matched(fleet) == [2, 3])
    }
}

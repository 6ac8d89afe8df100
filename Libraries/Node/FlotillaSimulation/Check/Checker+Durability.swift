import FlotillaStorage
import FlotillaWire
import NIOCore

/// Checks that a member's votes and acknowledged entries are durable before the member sends the vote or
/// acknowledgement. This check finds every message that is sent too early, even if no crash follows.
extension Checker {
    /// Records and checks the records that a node submits to its write-ahead log.
    func handsOver(_ records: [WALRecord], on host: Int) {
        durable.handedOver(records)
        for record in records {
            do throws(Violation) {
                try corruptedServers.check(record, on: host, departures)
                try departures.check(record, on: host) { hasSeen($0, on: host) }
            } catch { world.fail(error) }
        }
        for case .serverDeleted(let server, let cluster, let index, let term) in records where index > .zero {
            do throws(Violation) {
                try ends(server, of: cluster, at: index, in: term, on: host)
            } catch { world.fail(error) }
        }
    }

    /// Records the notices with which a node's write-ahead log reports that writes have become durable.
    func became(_ notices: [DurableNotice]) { durable.became(notices) }

    /// Checks that the term, vote or entries that an outgoing vote request, vote or acknowledgement relies on are
    /// durable.
    func checkPromise(_ message: ConsensusMessage, _ address: ConsensusAddress, on host: Int) throws(Violation) {
        switch message {
        case .voteReply(let reply) where reply.granted && reply.kind != .preVote:
            try checkVote(of: address.sender, for: address.target, in: reply.term, on: host)
        case .voteRequest(let request) where request.kind != .preVote:
            try checkVote(of: address.sender, for: address.sender, in: request.term, on: host)
        case .appendReply(let reply):
            guard case .matched(let index) = reply.outcome else { return }
            try checkAcknowledgement(of: index, by: address.sender, in: reply.term, on: host)
        default: break
        }
    }

    private func checkVote(
        of voter: ServerUID, for candidate: ServerUID, in term: Term, on host: Int
    ) throws(Violation) {
        guard let state = durable.hardState(of: voter),
            state.term < term || (state.term == term && state.vote != candidate)
        else { return }
        throw Violation(
            .promise, "n\(host + 1) votes for \(candidate) in term \(term) while its disk says \(state)")
    }

    private func checkAcknowledgement(
        of index: LogIndex, by server: ServerUID, in term: Term, on host: Int
    ) throws(Violation) {
        if let state = durable.hardState(of: server), state.term < term {
            throw Violation(
                .promise, "n\(host + 1) acknowledges entries in term \(term) while its disk says \(state)")
        }
        guard index > durable.snapshot(of: server) else { return }
        let held = durable.line(of: server, at: index)
        // Compare the durable entry with the entry that the checker last saw at this index in the member's log, because
        // the member is acknowledging the entry in its log, and the disk may hold a different entry.
        let meant = line(of: server, at: index, on: host) ?? held
        guard held == nil || held != meant else { return }
        throw Violation(
            .promise,
            "n\(host + 1) acknowledges entry \(index) in term \(term) while its disk has "
                + "\(held.map { "another, of term \($0.term)," } ?? "none") there")
    }
}

import FlotillaStorage
import FlotillaWire
import NIOCore

/// Checks that a server's votes and acknowledgements are on its disk when it sends them. This finds every premature
/// promise, not only those that a crash happens to follow.
extension Checker {
    /// Called when a node hands records to its write-ahead log.
    func handsOver(_ records: [WALRecord], on host: Int) {
        durable.handedOver(records)
        for record in records {
            do throws(Violation) {
                try damagedServers.check(record, on: host, departures)
                try departures.check(record, on: host) { hasSeen($0, on: host) }
            } catch { world.fail(error) }
        }
        for case .serverDeleted(let server, let cluster, let index, let term) in records where index > .zero {
            do throws(Violation) {
                try ends(server, of: cluster, at: index, in: term, on: host)
            } catch { world.fail(error) }
        }
    }

    /// Called when a node's write-ahead log reports what has become durable.
    func became(_ notices: [DurableNotice]) { durable.became(notices) }

    /// Checks a message that a server is about to send.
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
        // A server that was deleted in this turn is not hosted any more, but its snapshot was durable.
        guard index > durable.snapshot(of: server), !isCovered(index, of: server, on: host) else { return }
        let held = durable.line(of: server, at: index)
        // The acknowledgement refers to the entry in the server's memory, if the checker has seen that entry.
        let meant = line(of: server, at: index, on: host) ?? held
        guard held == nil || held != meant else { return }
        throw Violation(
            .promise,
            "n\(host + 1) acknowledges entry \(index) in term \(term) while its disk has "
                + "\(held.map { "another, of term \($0.term)," } ?? "none") there")
    }
}

import FlotillaStorage
import FlotillaWire

/// Records the votes and acknowledgements (promises) that members have sent each other. If a crash loses the state
/// behind a promise, the loss is detected when the member restarts, long before it causes harm.
struct Promises {
    private struct Made {
        /// The highest term in which the member has voted or acknowledged entries.
        var term = Term.zero
        /// The candidate for which the member voted in `term`.
        var vote: ServerUID?
        /// The highest index that the member acknowledged to the leader of the term `acknowledgedIn`.
        var acknowledged = LogIndex.zero
        var acknowledgedIn = Term.zero
    }

    private var made: [ServerUID: Made] = [:]
    private var votes: [ServerUID: [Term: ServerUID]] = [:]
    /// The highest index that each member has acknowledged in each term.
    private var acknowledged: [ServerUID: [Term: LogIndex]] = [:]

    /// Returns whether frames of this type carry a vote, an acknowledgement or a leadership confirmation, or request a
    /// vote or confirmation.
    static func concern(_ type: FrameType) -> Bool {
        switch type {
        case .voteReply, .voteRequest, .appendReply, .readRound, .readRoundReply: true
        default: false
        }
    }

    /// Records the vote or acknowledgement in a Raft message, and checks that no member votes for two candidates in one
    /// term.
    mutating func hear(_ message: ConsensusMessage, _ address: ConsensusAddress) throws(Violation) {
        switch message {
        case .voteReply(let reply) where reply.granted && reply.kind != .preVote:
            try vote(address.sender, for: address.target, in: reply.term)
        case .voteRequest(let request) where request.kind != .preVote:
            try vote(address.sender, for: address.sender, in: request.term)
        case .appendReply(let reply):
            if case .matched(let index) = reply.outcome { acknowledge(address.sender, index, in: reply.term) }
        default: break
        }
    }

    private mutating func vote(_ voter: ServerUID, for candidate: ServerUID, in term: Term) throws(Violation) {
        if let before = votes[voter]?[term], before != candidate {
            throw Violation(.promise, "\(voter) votes for \(candidate) in term \(term), and before for \(before)")
        }
        votes[voter, default: [:]][term] = candidate
        promise(voter, in: term)
        if made[voter]?.term == term { made[voter]?.vote = candidate }
    }

    private mutating func acknowledge(_ server: ServerUID, _ index: LogIndex, in term: Term) {
        promise(server, in: term)
        acknowledged[server, default: [:]][term] = max(index, acknowledged[server]?[term] ?? .zero)
        guard var all = made[server], term >= all.acknowledgedIn else { return }
        all.acknowledged = term > all.acknowledgedIn ? index : max(all.acknowledged, index)
        all.acknowledgedIn = term
        made[server] = all
    }

    private mutating func promise(_ server: ServerUID, in term: Term) {
        var all = made[server] ?? Made()
        if term > all.term {
            all.term = term
            all.vote = nil
        }
        made[server] = all
    }

    /// Returns the highest term in which the member has voted or acknowledged entries.
    func term(of server: ServerUID) -> Term? { made[server]?.term }

    /// Returns whether `voter` has voted for `candidate` in `term`.
    func hasVoted(_ voter: ServerUID, for candidate: ServerUID, in term: Term) -> Bool {
        votes[voter]?[term] == candidate
    }

    /// Returns whether the member has acknowledged the entries through `index` to the leader of `term`.
    func hasAcknowledged(_ server: ServerUID, _ index: LogIndex, in term: Term) -> Bool {
        (acknowledged[server]?[term] ?? .zero) >= index
    }

    /// Checks that a member's recovered state includes the term, vote and entries that the member had confirmed to
    /// others before the restart.
    func check(_ server: RecoveredServer) throws(Violation) {
        guard let made = made[server.creation.uid] else { return }
        let name = server.creation.id
        let term = server.hardState.term
        guard term >= made.term else {
            throw Violation(.promise, "\(name) comes back in term \(term), but it made a promise in term \(made.term)")
        }
        if term == made.term, let vote = made.vote, server.hardState.vote != vote {
            throw Violation(.promise, "\(name) comes back without its vote of term \(term)")
        }
        if term == made.acknowledgedIn, server.table.lastIndex < made.acknowledged {
            throw Violation(
                .promise,
                "\(name) comes back with entries through \(server.table.lastIndex), but it acknowledged "
                    + "\(made.acknowledged) in term \(term)")
        }
    }
}

import FlotillaConsensus
import FlotillaWire

/// Checks that leaders act only on the votes and acknowledgements of a majority. A leader without a majority is found
/// at once, even if it does no harm because no other server leads at the same time.
extension Checker {
    /// A server leads only with the votes of a majority.
    func checkElection(of core: RaftServer) throws(Violation) {
        let isElected = hasMajority(core) { voter in
            voter == core.uid
                ? core.hardState.vote == voter : promises.hasVoted(voter, for: core.uid, in: core.term)
        }
        guard !isElected else { return }
        throw Violation(.electionSafety, "no majority has voted for \(core)")
    }

    /// A leader may commit an entry only if a majority has acknowledged it, and only up to an entry of its own term
    /// (section 5.4.2). The leader itself counts once the entry is durable on its disk.
    func checkCommit(by core: RaftServer) throws(Violation) {
        let index = core.commitIndex
        // A snapshot that arrived before the election already proves that the entries it covers are committed.
        guard index > core.logTerms.baseIndex else { return }
        guard core.logTerms.term(at: index) == core.term else {
            throw Violation(.leaderCompleteness, "entry \(index) of an earlier term is committed by counting: \(core)")
        }
        let isHeld = hasMajority(core) { voter in
            voter == core.uid
                ? core.durableIndex >= index : promises.hasAcknowledged(voter, index, in: core.term)
        }
        guard !isHeld else { return }
        throw Violation(.committedIsFinal, "no majority has acknowledged entry \(index) to \(core)")
    }

    /// Whether a condition holds for a majority of the voters. The committed configuration counts too: if the
    /// configuration has changed since the last check, the leader may have acted under the old one.
    private func hasMajority(_ core: RaftServer, _ holds: (ServerUID) -> Bool) -> Bool {
        [core.configuration, core.committedConfiguration].contains { $0.isBacked(by: holds) }
    }
}

extension ClusterConfiguration {
    /// Whether a condition holds for a majority. During a move that is a majority with the old member and one with the new
    /// member. The product counts seats instead, so this checks it by other means.
    func isBacked(by holds: (ServerUID) -> Bool) -> Bool {
        let all = voters.map(\.uid)
        var sets = [all]
        if let move, formatLevel >= .healing, all.contains(move.old), all.contains(move.new) {
            sets = [all.filter { $0 != move.new }, all.filter { $0 != move.old }]
        }
        return sets.allSatisfy { $0.count(where: holds) > $0.count / 2 }
    }
}

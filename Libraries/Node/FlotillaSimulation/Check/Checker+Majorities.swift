import FlotillaConsensus
import FlotillaWire

/// Checks that leaders act only on the votes and acknowledgements of a majority. A leader without a majority is
/// detected immediately, even if no second leader exists and no harm results.
extension Checker {
    /// Checks that a majority has voted for a member that has just become leader.
    func checkElection(of core: RaftServer) throws(Violation) {
        let isElected = hasMajority(core) { voter in
            voter == core.uid
                ? core.hardState.vote == voter : promises.hasVoted(voter, for: core.uid, in: core.term)
        }
        guard !isElected else { return }
        throw Violation(.electionSafety, "no majority has voted for \(core)")
    }

    /// Checks that a leader advances its commit index only to an entry of its own term that a majority has acknowledged
    /// (Raft paper, section 5.4.2). The leader counts towards the majority once the entry is durable on its own disk.
    func checkCommit(by core: RaftServer) throws(Violation) {
        let index = core.commitIndex
        // Skip entries that the member's snapshot covers, because the snapshot already proves that they are committed.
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

    /// Returns whether `holds` is true for a majority of the voters in either the current or the committed
    /// configuration. The committed configuration is included because the leader may have acted before a configuration
    /// change that happened since the last check.
    private func hasMajority(_ core: RaftServer, _ holds: (ServerUID) -> Bool) -> Bool {
        [core.configuration, core.committedConfiguration].contains { $0.isBacked(by: holds) }
    }
}

extension ClusterConfiguration {
    /// Returns whether `holds` is true for a majority of the voters. While one member is replacing another (a move),
    /// this requires both a majority of the configuration with the old member and a majority of the configuration with
    /// the new member. The production code calculates this differently, so the check is independent.
    func isBacked(by holds: (ServerUID) -> Bool) -> Bool {
        let all = voters.map(\.uid)
        var sets = [all]
        if let move, formatLevel >= .healing, all.contains(move.old), all.contains(move.new) {
            sets = [all.filter { $0 != move.new }, all.filter { $0 != move.old }]
        }
        return sets.allSatisfy { $0.count(where: holds) > $0.count / 2 }
    }
}

import FlotillaWire

/// Tracks read rounds by observing their messages. In a read round, a leader confirms with a majority that it is still
/// the leader before it answers queries (Ongaro 2014, section 6.4).
struct ReadConfirmations {
    private struct Round {
        var leader: ServerUID
        var term: Term
        var number: UInt64
        var start: UInt64
        /// The leader's configuration when the round began.
        var configuration: ClusterConfiguration
        var confirmed: [ServerUID]

        /// Returns whether a majority of the voters in `configuration` has confirmed the leader in this round. The
        /// leader counts as having confirmed itself.
        func isConfirmed(in configuration: ClusterConfiguration) -> Bool {
            configuration.isBacked(by: confirmed.contains)
        }
    }

    /// A leader's request to confirm its leadership, recorded when the request arrives at a member.
    private struct Question: Hashable {
        var leader: ServerUID
        var server: ServerUID
        var term: Term
        var number: UInt64
    }

    /// Each cluster's read rounds, in the order in which they began.
    private var rounds: [ClusterID: [Round]] = [:]
    private var reached: [ClusterID: Set<Question>] = [:]

    private func position(_ round: ReadRound, of leader: ServerUID, in cluster: ClusterID) -> Int? {
        rounds[cluster]?.lastIndex { $0.leader == leader && $0.term == round.term && $0.number == round.round }
    }

    /// Records that a leader has sent a request to confirm its leadership. The first such message starts the read
    /// round.
    mutating func asked(
        _ round: ReadRound, from leader: ServerUID, of cluster: ClusterID, by configuration: ClusterConfiguration,
        at time: UInt64
    ) {
        guard position(round, of: leader, in: cluster) == nil else { return }
        rounds[cluster, default: []].append(
            Round(
                leader: leader, term: round.term, number: round.round, start: time, configuration: configuration,
                confirmed: [leader]))
    }

    /// Records that a leader's request to confirm its leadership has arrived at a member.
    mutating func reached(_ round: ReadRound, _ server: ServerUID, from leader: ServerUID, of cluster: ClusterID) {
        reached[cluster, default: []].insert(
            Question(leader: leader, server: server, term: round.term, number: round.round))
    }

    /// Records that a member has confirmed a leader. The confirmation counts only if this round's request has arrived
    /// at the member, because otherwise it may be a reply to an older request.
    mutating func confirmed(_ round: ReadRound, by server: ServerUID, to leader: ServerUID, of cluster: ClusterID) {
        let question = Question(leader: leader, server: server, term: round.term, number: round.round)
        guard reached[cluster]?.contains(question) == true else { return }
        guard let position = position(round, of: leader, in: cluster) else { return }
        rounds[cluster]?[position].confirmed.append(server)
    }

    /// Returns whether a majority has confirmed a read round that began at `time` or later. The configuration may have
    /// changed during the round, so a majority of either the round's initial configuration or any of `others` is
    /// sufficient.
    func isConfirmed(_ cluster: ClusterID, since time: UInt64, others: [ClusterConfiguration]) -> Bool {
        (rounds[cluster] ?? []).reversed().prefix { $0.start >= time }.contains { round in
            round.isConfirmed(in: round.configuration) || others.contains { round.isConfirmed(in: $0) }
        }
    }
}

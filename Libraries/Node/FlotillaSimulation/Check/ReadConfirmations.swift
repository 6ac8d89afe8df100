import FlotillaWire

/// Tracks read rounds from their messages. With such a round, a leader confirms that it still leads before it answers
/// queries (Ongaro 2014, section 6.4).
struct ReadConfirmations {
    private struct Round {
        var leader: ServerUID
        var term: Term
        var number: UInt64
        var start: UInt64
        /// The leader's configuration when the round began.
        var configuration: ClusterConfiguration
        var confirmed: [ServerUID]

        /// Whether a majority of some configuration's voters has confirmed the leader, itself included.
        func isConfirmed(in configuration: ClusterConfiguration) -> Bool {
            configuration.isBacked(by: confirmed.contains)
        }
    }

    /// A leader's request for confirmation that has reached a server.
    private struct Question: Hashable {
        var leader: ServerUID
        var server: ServerUID
        var term: Term
        var number: UInt64
    }

    /// In the order in which they began.
    private var rounds: [ClusterID: [Round]] = [:]
    private var reached: [ClusterID: Set<Question>] = [:]

    private func position(_ round: ReadRound, of leader: ServerUID, in cluster: ClusterID) -> Int? {
        rounds[cluster]?.lastIndex { $0.leader == leader && $0.term == round.term && $0.number == round.round }
    }

    /// Records that a leader asks a server for confirmation. The first such message starts the round.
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

    /// A leader's question has reached a server.
    mutating func reached(_ round: ReadRound, _ server: ServerUID, from leader: ServerUID, of cluster: ClusterID) {
        reached[cluster, default: []].insert(
            Question(leader: leader, server: server, term: round.term, number: round.round))
    }

    /// Records that a server confirms a leader. This counts only if the request of this very round has reached the
    /// server. Otherwise the reply may be to an older request.
    mutating func confirmed(_ round: ReadRound, by server: ServerUID, to leader: ServerUID, of cluster: ClusterID) {
        let question = Question(leader: leader, server: server, term: round.term, number: round.round)
        guard reached[cluster]?.contains(question) == true else { return }
        guard let position = position(round, of: leader, in: cluster) else { return }
        rounds[cluster]?[position].confirmed.append(server)
    }

    /// Whether a majority has confirmed a round that began at `time` or later. The majority may be of the round's
    /// initial configuration or, since that may have changed meanwhile, of one of `others`.
    func isConfirmed(_ cluster: ClusterID, since time: UInt64, others: [ClusterConfiguration]) -> Bool {
        (rounds[cluster] ?? []).reversed().prefix { $0.start >= time }.contains { round in
            round.isConfirmed(in: round.configuration) || others.contains { round.isConfirmed(in: $0) }
        }
    }
}

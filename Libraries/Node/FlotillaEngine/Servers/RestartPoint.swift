import FlotillaConsensus
import FlotillaMachine
import FlotillaWire

/// A member's position in its Raft log when the member was last started. The applied index before a restart is known
/// only approximately, because the write-ahead log records that index once per second.
package struct RestartPoint {
    /// A lower bound for the index that the member had applied before it was restarted.
    package internal(set) var applied = LogIndex.zero
    /// The last index of the member's Raft log when the member was started.
    var lastIndex = LogIndex.zero
    var term = Term.zero
}

extension HostedServer {
    /// The index through which effects are skipped, because they may already have been executed before the member's
    /// last restart.
    ///
    /// A leader may have applied entries that were not yet durable on its own disk, and that are missing from its
    /// recovered log. A leader therefore skips all entries up to its term at the restart, since it cannot have applied
    /// an entry of a later term. A follower skips entries only up to the end of its recovered log, because a term can
    /// last for weeks.
    var effectsSkippedThrough: LogIndex {
        guard core.role == .leader, appliedTerm <= restart.term else { return restart.lastIndex }
        return max(restart.lastIndex, core.logTerms.lastIndex(termAtMost: restart.term))
    }
}

extension Effect {
    /// Whether the effect sends a message to a client.
    var isMessage: Bool { if case .send = self { true } else { false } }

    /// Whether the effect names a node, so that only the member on that node executes the effect.
    var isOfOneMember: Bool { if case .readLog(let reading) = self { reading.node != nil } else { false } }

    /// Whether the effect is safe to execute twice, because it affects only the member's own files.
    var isRepeatable: Bool {
        switch self {
        case .releaseCursor, .checkpoint: true
        default: false
        }
    }
}

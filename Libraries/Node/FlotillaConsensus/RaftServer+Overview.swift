import FlotillaMemory
import FlotillaWire

// The properties that the kernel reads for every message are inlinable. To call a getter in another module, the kernel
// would copy the whole `RaftServer`.
extension RaftServer {
    /// The candidate for which this member voted in the current term.
    package var vote: ServerUID? { hardState.vote }

    /// The current term.
    @inlinable package var term: Term { hardState.term }
    /// The latest term that is known to be on disk.
    package var durableTerm: Term { durableHardState.term }
    /// The index of the last entry, durable or not.
    @inlinable package var lastIndex: LogIndex { logTerms.lastIndex }
    /// The term of the last entry.
    package var lastTerm: Term { logTerms.lastTerm }
    /// The index through which the local log is durable.
    @inlinable package var durableIndex: LogIndex { durableLog.index }
    /// A counter that increases with each truncation of the log. The caller labels each append with the current value,
    /// and passes that value back in `Event.entriesDurable`.
    @inlinable package var logEpoch: LogEpoch { durableLog.epoch }
    /// The configuration in effect, which is the latest configuration in the log, whether or not it is committed.
    @inlinable package var configuration: ClusterConfiguration { configurations.latest.configuration }
    /// The log index of the configuration in effect.
    @inlinable package var configurationIndex: LogIndex { configurations.latest.index }
    /// The index of the latest committed configuration.
    package var committedConfigurationIndex: LogIndex { configurations.committed(at: commitIndex).index }
    /// The latest committed configuration.
    package var committedConfiguration: ClusterConfiguration {
        configurations.committed(at: commitIndex).configuration
    }
    /// The committed configuration and all later configurations in the log, in log order. Another member may be using
    /// any of them.
    package var possibleConfigurations: [ClusterConfiguration] { configurations.items.map(\.configuration) }

    /// Returns the configuration that was in effect at a committed index, with the index of its log entry. Returns
    /// `nil` if `index` is not committed or the configuration is no longer retained.
    package func configuration(
        at index: LogIndex
    ) -> (index: LogIndex, configuration: ClusterConfiguration)? {
        guard index <= commitIndex else { return nil }
        return configurations.items.last { $0.index <= index }
    }

    /// Whether this member knows that it has been removed, either from the committed configuration or from another
    /// member's notice. Always `false` on a leader, and on a joining member that has never been in a configuration.
    @inlinable package var isRemoved: Bool { role != .leader && (removedAt != nil || isInNoConfiguration) }

    /// Whether this member is the leader and has committed the no-op entry of its term, so that its commit index is up
    /// to date.
    @inlinable package var readyToServe: Bool { role == .leader && commitIndex >= noopIndex }

    /// The target of the leadership transfer, or `nil` if this member is not currently rejecting proposals because of a
    /// transfer.
    @inline(__always)
    package var transferTarget: ServerUID? { role == .leader && isPausedForTransfer ? transfer?.target : nil }

    /// Whether this member is a leader that currently accepts proposals. If not, `propose` returns the reason.
    package var takesProposals: Bool { role == .leader && transferTarget == nil && !isRetiring && endIndex == nil }

    /// Whether every other voter has acknowledged entries from this leader in the current term.
    package var hasReachedAllVoters: Bool { peers.allSatisfy { !$0.isVoter || $0.progress.match > .zero } }

    /// The size in bytes of the first stored properties of a `RaftServer`. Log replication accesses only this part of
    /// the value.
    package static let replicationBytes = MemoryLayout<RaftServer>.offset(of: \.random) ?? 0

    /// The heap memory that replication accesses, for prefetching: the `peers` array on a leader, and nothing
    /// otherwise.
    package var memory: MemoryRange { role == .leader ? MemoryRange(of: peers, upTo: 1_024) : MemoryRange() }

    /// This member's view of each other member. The replication fields are meaningful only on a leader.
    package var peerOverview: [PeerOverview] {
        peers.map { peer in
            PeerOverview(
                uid: peer.uid, isVoter: peer.isVoter, isUp: peer.isUp, isHeard: peer.isHeard,
                state: peer.progress.state, match: peer.progress.match, next: peer.progress.next,
                inFlightEntries: peer.progress.inFlightEntries, inFlightBytes: peer.progress.inFlight.bytes)
        }
    }
}

extension RaftServer: CustomStringConvertible {
    /// The whole state on one line, for messages about violated invariants.
    @usableFromInline package var description: String {
        """
        \(uid) \(role) term \(term) vote \(hardState.vote?.description ?? "none") \
        durable (\(durableHardState.term), \(durableHardState.vote?.description ?? "none")) \
        leader \(leader?.description ?? "none") heard \(isLeaderHeard) log \(logTerms) commit \(commitIndex) \
        end \(endIndex?.description ?? "none") \
        durable \(durableLog) verified \(verified) acknowledged \(acknowledged) noop \(noopIndex) \
        configurations at \(configurations.items.map(\.index)) peers \(peers)
        """
    }
}

extension RaftServer {
    /// Whether the connection to the node of the member `uid` is up.
    @inlinable package func isUp(_ uid: ServerUID) -> Bool { upServers.contains(uid) }

    // The following methods run for every message or command. They change nothing, and are `mutating` only because the
    // compiler would otherwise copy the whole `RaftServer` for a call from another module.

    /// Whether `uid` is another member of the latest configuration and the connection to its node is up.
    package mutating func isMemberUp(_ uid: ServerUID) -> Bool {
        isLeaderUpAndVoter && leader == uid || position(of: uid).map { peers[$0].isUp } ?? false
    }

    /// A fast check that implies `takesProposals`: this member is the leader and a voter, and neither a leadership
    /// transfer nor the cluster's deletion is in progress.
    package mutating func leadsUndisturbed() -> Bool {
        role == .leader && transfer == nil && isVoter && endIndex == nil
    }
}

import FlotillaMemory
import FlotillaWire

extension RaftServer {
    /// The server that it voted for in the current term.
    package var vote: ServerUID? { hardState.vote }

    /// The current term.
    public var term: Term { hardState.term }
    /// The latest term that is known to be on disk.
    public var durableTerm: Term { durableHardState.term }
    /// The index of the last entry, durable or not.
    public var lastIndex: LogIndex { logTerms.lastIndex }
    /// The term of the last entry.
    public var lastTerm: Term { logTerms.lastTerm }
    /// The log is durable here through this index.
    public var durableIndex: LogIndex { durableLog.index }
    /// Rises with each truncation. The caller labels each append with it, and reports it in `entriesDurable`.
    public var logEpoch: LogEpoch { durableLog.epoch }
    /// The configuration in force: the latest one in the log, committed or not.
    public var configuration: ClusterConfiguration { configurations.latest.configuration }
    /// The index of its entry.
    public var configurationIndex: LogIndex { configurations.latest.index }
    /// The index of the latest committed configuration.
    public var committedConfigurationIndex: LogIndex { configurations.committed(at: commitIndex).index }
    /// The latest committed configuration.
    public var committedConfiguration: ClusterConfiguration {
        configurations.committed(at: commitIndex).configuration
    }
    /// The committed configuration and all later ones in the log, in their order. Other members may go by any of them.
    public var possibleConfigurations: [ClusterConfiguration] { configurations.items.map(\.configuration) }

    /// The configuration that was in force at a committed index, with the index of its entry; `nil` if it was
    /// forgotten.
    public func configuration(
        at index: LogIndex
    ) -> (index: LogIndex, configuration: ClusterConfiguration)? {
        guard index <= commitIndex else { return nil }
        return configurations.items.last { $0.index <= index }
    }

    /// Whether this server was removed, as far as it knows: the committed configuration no longer names it, or another
    /// server has said so. `false` on a leader, and on a server that was never a member.
    public var isRemoved: Bool { role != .leader && (removedAt != nil || isInNoConfiguration) }

    /// Whether this server leads and knows what is committed, because the noop of its term is.
    public var readyToServe: Bool { role == .leader && commitIndex >= noopIndex }

    /// The target of the leadership transfer for which this leader refuses proposals.
    @inline(__always)
    public var transferTarget: ServerUID? { role == .leader && isPausedForTransfer ? transfer?.target : nil }

    /// Whether this leader appends what is proposed to it. `propose` tells why it does not.
    public var takesProposals: Bool { role == .leader && transferTarget == nil && !isRetiring && endIndex == nil }

    /// Whether every other voter has confirmed entries of this leader in its term.
    package var hasReachedAllVoters: Bool { peers.allSatisfy { !$0.isVoter || $0.progress.match > .zero } }

    /// How many of the first bytes of a server replication needs.
    package static let replicationBytes = MemoryLayout<RaftServer>.offset(of: \.random) ?? 0

    /// The memory outside of this value that replication needs.
    package var memory: MemoryRange { role == .leader ? MemoryRange(of: peers, upTo: 1_024) : MemoryRange() }

    /// What this server knows about the other members. Replication state is meaningful on a leader only.
    public var peerOverview: [PeerOverview] {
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
    public var description: String {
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
    /// Whether the connection to another server's node is up.
    public func isUp(_ uid: ServerUID) -> Bool { upServers.contains(uid) }

    // Each message or command asks the following. They change nothing, and are `mutating` only because the compiler
    // would otherwise copy the whole server for a call from another module.

    /// Whether another server is a member, and the connection to its node is up.
    package mutating func isMemberUp(_ uid: ServerUID) -> Bool {
        isLeaderUpAndVoter && leader == uid || position(of: uid).map { peers[$0].isUp } ?? false
    }

    /// Whether `takesProposals` holds for the usual reason: it leads with a vote, and hands nothing over.
    package mutating func leadsUndisturbed() -> Bool {
        role == .leader && transfer == nil && isVoter && endIndex == nil
    }
}

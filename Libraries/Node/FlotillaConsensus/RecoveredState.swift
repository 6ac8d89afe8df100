import FlotillaWire

/// The durable state from which a member starts.
package struct RecoveredState: Sendable {
    /// The last term and vote.
    package var hardState: HardState
    /// The terms of the entries in the log.
    package var logTerms: LogTerms
    /// The configurations in the log, in ascending order of index. The first may be the initial configuration, at index
    /// 0, or the configuration of a snapshot.
    package var configurations: [(index: LogIndex, configuration: ClusterConfiguration)]
    /// An index through which the log is known to be committed, for example because the entry at that index was
    /// applied.
    package var commitFloor: LogIndex
    /// The index of the entry that deletes the cluster, or `nil` if the log has no such entry.
    package var endIndex: LogIndex?
    /// The initial value of `RaftServer.logEpoch`. If the member has run before in this process, the value must be
    /// higher than the epoch of any durability notice that may still arrive.
    package var epoch: LogEpoch

    /// Creates a recovered state from its components.
    package init(
        hardState: HardState, logTerms: LogTerms,
        configurations: [(index: LogIndex, configuration: ClusterConfiguration)], commitFloor: LogIndex,
        endIndex: LogIndex? = nil, epoch: LogEpoch = .zero
    ) {
        self.endIndex = endIndex
        self.epoch = epoch
        self.hardState = hardState
        self.logTerms = logTerms
        self.configurations = configurations
        self.commitFloor = commitFloor
    }

    /// Returns the state of a new member, which has an initial configuration, term 0 and an empty log.
    package static func fresh(_ configuration: ClusterConfiguration) -> RecoveredState {
        RecoveredState(
            hardState: .initial, logTerms: LogTerms(), configurations: [(index: .zero, configuration: configuration)],
            commitFloor: .zero)
    }

    /// A description of why a member cannot start from this state, or `nil` if the state is consistent. Check this
    /// property for any state read from disk, because `RaftServer.init` traps on an inconsistent state.
    package var inconsistency: String? {
        if hardState.term < logTerms.lastTerm {
            return "the log ends with term \(logTerms.lastTerm) but the last term on record is \(hardState.term)"
        }
        if commitFloor > logTerms.lastIndex {
            return "index \(commitFloor) was committed but the log ends at \(logTerms.lastIndex)"
        }
        for (earlier, later) in zip(configurations, configurations.dropFirst()) where earlier.index >= later.index {
            return "the configuration at \(later.index) stands behind the one at \(earlier.index)"
        }
        if let last = configurations.last, last.index > logTerms.lastIndex {
            return "a configuration at \(last.index) but the log ends at \(logTerms.lastIndex)"
        }
        if let endIndex, endIndex > logTerms.lastIndex || endIndex <= logTerms.baseIndex {
            return "the cluster ends at \(endIndex) but the log has \(logTerms)"
        }
        return nil
    }
}

extension RaftServer {
    /// Whether the current term and vote are on disk.
    package var isHardStateDurable: Bool { durableHardState == hardState }

    /// The state that this member would recover after a restart, once all its writes are durable.
    package var stateToRecover: RecoveredState {
        RecoveredState(
            hardState: hardState, logTerms: logTerms, configurations: configurations.items,
            commitFloor: min(commitIndex, lastIndex), endIndex: endIndex, epoch: logEpoch.next)
    }
}

import FlotillaWire

/// The state that a member has stored outside the write-ahead log: its newest snapshot and its entries in segments.
/// Recovery replays the write-ahead log on top of this state.
package struct RecoveredBase: Sendable {
    /// The last entry that the newest snapshot covers; index zero without a snapshot.
    package var snapshot = SnapshotName(index: .zero, term: .zero)
    /// The cluster configuration at the end of the snapshot.
    package var snapshotConfiguration: (index: LogIndex, configuration: ClusterConfiguration)?
    /// The index of the last entry in segments. If the segments were received together with the snapshot, the index is
    /// at least the snapshot's last index.
    package var lastIndex: LogIndex = .zero
    /// The terms of the entries in segments that follow the snapshot, up to `lastIndex`. Each run of one term begins at
    /// `first` and ends where the next run begins.
    package var termRuns: [(first: LogIndex, term: Term)] = []
    /// The cluster configurations among the entries in segments that follow the snapshot.
    package var configurations: [(index: LogIndex, configuration: ClusterConfiguration)] = []
    /// The leader's timestamp in the last entry in segments, or in the snapshot's last entry if no segment follows the
    /// snapshot.
    package var lastTime: UInt64 = 0

    package init() {}
}

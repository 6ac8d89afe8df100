/// Snapshot and segment settings that override a node's settings for individual clusters.
///
/// Add the overrides to ``KernelConfiguration/clusters``. For each property that is `nil`, the node's setting applies.
public struct ClusterSettings: Equatable, Sendable {
    /// The number of bytes of log entries between automatic snapshots. Overrides ``KernelConfiguration/snapshotBytes``.
    public var snapshotBytes: Int?
    /// The minimum number of log entries between requested snapshots. Overrides
    /// ``KernelConfiguration/snapshotInterval``.
    public var snapshotInterval: Int?
    /// The minimum number of log entries between checkpoints. Overrides ``KernelConfiguration/checkpointInterval``.
    public var checkpointInterval: Int?
    /// The number of log entries to retain before a snapshot. Overrides ``KernelConfiguration/logTail``.
    public var logTail: Int?
    /// The maximum number of log entries in a segment file. Overrides `NodeConfiguration.segmentMaxEntries`.
    public var segmentMaxEntries: Int?
    /// The maximum size of the log entries in a segment file, in bytes, unless a single entry is larger. Overrides
    /// `NodeConfiguration.segmentMaxBytes`.
    public var segmentMaxBytes: Int?

    /// Creates settings without any overrides.
    public init() {}
}

import FlotillaStorage

/// The settings that determine how much log a member keeps and how often it takes snapshots. All members with the same
/// settings share one instance.
package final class StoragePolicy: Sendable {
    package let snapshotBytes: Int
    package let snapshotInterval: Int
    package let checkpointInterval: Int
    package let logTail: Int
    /// The maximum size of a segment, or `nil` to use the node's default limits.
    package let segmentLimits: SegmentLimits?

    /// The amount of obsolete data, in bytes, that a member may keep on disk without having to reclaim it. The default
    /// is 1 MiB.
    var slackBytes: Int { snapshotBytes / 64 }
    /// The amount of obsolete data, in bytes, that an idle member may keep on disk without having to reclaim it. The
    /// default is 64 KiB.
    package var idleSlackBytes: Int { slackBytes / 16 }

    package init(
        snapshotBytes: Int, snapshotInterval: Int, checkpointInterval: Int, logTail: Int, segmentLimits: SegmentLimits?
    ) {
        // Cap the size, so that later calculations cannot overflow.
        self.snapshotBytes = min(snapshotBytes, 1 << 60)
        self.snapshotInterval = snapshotInterval
        self.checkpointInterval = checkpointInterval
        self.logTail = logTail
        self.segmentLimits = segmentLimits
    }
}

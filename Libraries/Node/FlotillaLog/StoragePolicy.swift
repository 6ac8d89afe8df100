import FlotillaStorage

/// How much of its log a server keeps, and how often the server takes snapshots. All servers with the same settings
/// share one object.
package final class StoragePolicy: Sendable {
    package let snapshotBytes: Int
    package let snapshotInterval: Int
    package let checkpointInterval: Int
    package let logTail: Int
    /// The maximum size of a segment; `nil` for the node's limits.
    package let segmentLimits: SegmentLimits?

    /// How many obsolete bytes a server may always keep. The default is 1 MiB.
    var slackBytes: Int { snapshotBytes / 64 }
    /// How many obsolete bytes an idle server may always keep. The default is 64 KiB.
    package var idleSlackBytes: Int { slackBytes / 16 }

    package init(
        snapshotBytes: Int, snapshotInterval: Int, checkpointInterval: Int, logTail: Int, segmentLimits: SegmentLimits?
    ) {
        // The bound prevents overflows in calculations.
        self.snapshotBytes = min(snapshotBytes, 1 << 60)
        self.snapshotInterval = snapshotInterval
        self.checkpointInterval = checkpointInterval
        self.logTail = logTail
        self.segmentLimits = segmentLimits
    }
}

import FlotillaStorage
import FlotillaWire

/// Tracks the background jobs that are changing a member's files.
///
/// Invariant: at most one job changes the segments, and at most one job writes a snapshot. `commit` and `install` do
/// both. Jobs that had to wait are started when the running job finishes.
package struct FileWork {
    enum SegmentJob {
        case flush
        /// A compaction of segments. The job includes the deletion of the obsolete segments.
        case compaction
        /// The examination or rewriting of a corrupted segment. A rewrite includes the deletion of the replaced
        /// segment.
        case repair
        /// The renaming of a received snapshot's files to their final names. If the job succeeds, `install` follows.
        case commit
        /// The installation of a received snapshot, which is durable but has not yet replaced the state machine's state
        /// and the Raft log.
        case install
    }

    private(set) var segmentJob: SegmentJob?
    private var isWritingOwnSnapshot = false
    /// The snapshot that the running `segmentJob` reads. Invariant: `nil` if `segmentJob` is `nil`.
    @Indirect private(set) var snapshotInUse: SnapshotFile?
    /// The lowest index at which the log was truncated since the last segment job began.
    private(set) var truncatedFrom: LogIndex?

    package var isWritingSegments: Bool { segmentJob != nil }
    package var isWritingSnapshot: Bool { isWritingOwnSnapshot || segmentJob == .commit || isInstalling }
    package var isInstalling: Bool { segmentJob == .install }

    mutating func begin(_ job: SegmentJob, reading snapshot: SnapshotFile? = nil) {
        precondition(segmentJob == nil, "\(job) begins during another job: \(self)")
        precondition(job != .install, "an installation begins without a commit")
        precondition(job != .commit || !isWritingOwnSnapshot, "a commit begins while a snapshot is being written")
        segmentJob = job
        snapshotInUse = snapshot
        truncatedFrom = nil
    }

    mutating func beginInstalling() {
        precondition(segmentJob == .commit, "an installation begins without a commit: \(self)")
        segmentJob = .install
    }

    mutating func end(_ job: SegmentJob) {
        precondition(segmentJob == job, "\(job) ends, but is not running: \(self)")
        segmentJob = nil
        snapshotInUse = nil
    }

    mutating func recordTruncation(from index: LogIndex) { truncatedFrom = min(truncatedFrom ?? index, index) }

    mutating func beginSnapshot() {
        precondition(!isWritingSnapshot, "a snapshot begins during another snapshot: \(self)")
        isWritingOwnSnapshot = true
    }

    mutating func endSnapshot() {
        precondition(isWritingOwnSnapshot, "a snapshot ends, but is not being written: \(self)")
        isWritingOwnSnapshot = false
    }
}

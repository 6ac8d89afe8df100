import FlotillaStorage
import FlotillaWire

/// The jobs that are changing a server's files.
///
/// Invariant: at most one job changes the segments, and at most one job writes a snapshot. `commit` and `install` do
/// both. The end of a job starts the jobs that had to wait.
package struct FileWork {
    enum SegmentJob {
        case flush
        /// Lasts until the obsolete segments are deleted.
        case compaction
        /// Examines or rewrites a segment. A rewrite lasts until the replaced segment is deleted.
        case repair
        /// Gives the files of a received snapshot their final names. Success leads to `install`.
        case commit
        /// A received snapshot is durable, but the state machine and the Raft log do not start from it yet.
        case install
    }

    private(set) var segmentJob: SegmentJob?
    private var isWritingOwnSnapshot = false
    /// The snapshot that the segment job reads. Invariant: `nil` without a segment job.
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

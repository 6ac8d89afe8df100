import FlotillaStorage
import FlotillaWire

/// The context that a `LogStore` needs to handle the result of a background job. The host stores the value until the
/// job finishes.
package struct LogJob {
    enum Purpose {
        case flush(FlushOrder, through: LogIndex)
        case snapshot(at: LogIndex)
        case compact
        case repair
        /// Deletes replaced segments, as the last step of a compaction or a repair.
        case removeSegments([UInt64], ending: FileWork.SegmentJob)
        /// Deletes obsolete files without blocking any other job.
        case removeFiles(ObsoleteFiles)
        case verifySnapshot(SnapshotFile)
        case readChunk(SnapshotRequest, for: NodeID, from: SegmentSet)
        case writeChunk(IncomingTransfer.ID)
        case commit(IncomingTransfer.ID)
        case removePartialSnapshot
    }

    let purpose: Purpose

    package var writesSnapshot: Bool { if case .snapshot = purpose { true } else { false } }

    /// Whether the job writes a second copy of data before the first copy is removed.
    package var rewritesData: Bool { if case .compact = purpose { true } else { writesSnapshot } }

    /// Whether stopping the member must wait until this job has finished.
    package var blocksStopping: Bool {
        switch purpose {
        case .commit, .writeChunk, .repair: true
        default: false
        }
    }
}

extension StorageError {
    var isOutOfSpace: Bool { cause?.isOutOfSpace == true }
}

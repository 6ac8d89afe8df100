import FlotillaStorage
import FlotillaWire

/// What a `LogStore` must remember about a background job. The host keeps the value until the job ends.
package struct LogJob {
    enum Purpose {
        case flush(FlushOrder, through: LogIndex)
        case snapshot(at: LogIndex)
        case compact
        case repair
        /// The last step of a compaction or a repair.
        case removeSegments([UInt64], ending: FileWork.SegmentJob)
        /// A removal for which no other job waits.
        case removeFiles(ObsoleteFiles)
        case verifySnapshot
        case readChunk(SnapshotRequest, for: NodeID, from: SegmentSet)
        case writeChunk(IncomingTransfer.ID)
        case commit(IncomingTransfer.ID)
        case removePartialSnapshot
    }

    let purpose: Purpose

    package var writesSnapshot: Bool { if case .snapshot = purpose { true } else { false } }

    /// Whether the job writes a second copy of data before the first copy is removed.
    package var rewritesData: Bool { if case .compact = purpose { true } else { writesSnapshot } }

    /// Whether the server must not be stopped before the job has ended.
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

import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// The purpose of a running storage job, which determines how the engine handles the job's result.
enum PendingJob {
    /// A job that `LogStore` has started.
    case log(LogJob)
    /// Reads entries from segments to send them to lagging followers.
    case fetch(SegmentedEntry)
    /// Reads entries from segments to apply them to the state machine.
    case replay(SegmentedEntry)
    /// Reads individual entries from segments for queries and other waiting readers.
    case lookUp([WaitingEntryRead], [SegmentedEntry])
    case sumUp(MemberDigest)
    /// Restores a state machine from a snapshot. The metadata is set if the snapshot came from another member, and is
    /// `nil` for the member's own snapshot.
    case restore(MachineRestorer, SnapshotFile, SnapshotMetadata?, RestoreBudget.Claim?)
    /// Reads entries for another member that is repairing a segment.
    case sendEntries(EntriesRequest, NodeID)
    /// Reads a snapshot chunk for a client that is making a backup.
    case archiveChunk(SnapshotName, ChunkSource, RequestTicket)
    /// Reads log entries for a client that is making a backup.
    case archiveLog(LogIndex, RequestTicket)
    /// Saves the members whose state cannot be trusted.
    case distrusted
    /// A job that the engine's delegate has started, with the closure that receives the result.
    case ofDelegate((Result<StorageOutcome.Value, StorageError>) -> Void)

    var logJob: LogJob? { if case .log(let job) = self { job } else { nil } }

    /// Whether the job reads data for a client, and is therefore charged to the memory budget for responses.
    var isForClient: Bool {
        switch self {
        case .lookUp(let reads, _): reads.first?.link != nil
        case .archiveChunk, .archiveLog: true
        default: false
        }
    }
}

/// The source of a snapshot chunk: the position in the snapshot, and the segments that hold the log entries that the
/// snapshot references.
struct ChunkSource {
    var position: SnapshotPosition
    var segments: SegmentSet
}

/// The index of a log entry, and the segment from which a job tried to read the entry.
struct SegmentedEntry {
    var index: LogIndex
    /// The number of the segment, or `nil` if no segment contained the entry.
    var segment: UInt64?
}

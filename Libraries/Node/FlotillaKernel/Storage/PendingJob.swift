import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// What the kernel does with the outcome of a storage job.
enum PendingJob {
    /// A job that `LogStore` has started.
    case log(LogJob)
    /// A read for followers.
    case fetch(SegmentedEntry)
    /// A read for the machine.
    case replay(SegmentedEntry)
    /// A read for queries.
    case lookUp([WaitingEntryRead], [SegmentedEntry])
    case sumUp(MemberDigest)
    /// The metadata is that of a snapshot from another member; `nil` for an own one.
    case restore(MachineRestorer, SnapshotFile, SnapshotMetadata?, RestoreBudget.Claim?)
    /// A read for another member that repairs a segment.
    case sendEntries(EntriesRequest, NodeID)
    /// A read for a client.
    case archiveChunk(SnapshotName, ChunkSource, RequestTicket)
    /// A read for a client.
    case archiveLog(LogIndex, RequestTicket)
    /// Removes all files of a deleted server.
    case removal
    /// Writes the approved machine versions.
    case approvals
    /// Writes the roster.
    case roster
    /// Marks the data directory with a format level.
    case directoryMark(FormatLevel)
    /// Nothing follows, unless it fails.
    case chore

    var logJob: LogJob? { if case .log(let job) = self { job } else { nil } }

    /// Whether it reads for a client, and so takes room for answers.
    var isForClient: Bool {
        switch self {
        case .lookUp(let reads, _): reads.first?.link != nil
        case .archiveChunk, .archiveLog: true
        default: false
        }
    }
}

/// Where a chunk of a snapshot is read from: its position, and the segments with the entries that the snapshot needs.
struct ChunkSource {
    var position: SnapshotPosition
    var segments: SegmentSet
}

/// An entry, and the segment from which it was to be read.
struct SegmentedEntry {
    var index: LogIndex
    /// `nil` if no segment showed the entry.
    var segment: UInt64?
}

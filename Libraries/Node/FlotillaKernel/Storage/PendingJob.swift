import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// What the kernel does with the outcome of a storage job.
enum PendingJob {
    case flush(FlushOrder, through: LogIndex)
    /// A read for followers.
    case fetch(SegmentedEntry)
    /// A read for the machine.
    case replay(SegmentedEntry)
    /// A read for queries.
    case lookUp([WaitingEntryRead], [SegmentedEntry])
    /// Writes a snapshot or checkpoint of the state at an index.
    case snapshot(LogIndex)
    case sumUp(MemberDigest)
    /// The metadata is that of a snapshot from another member; `nil` for an own one.
    case restore(MachineRestorer, SnapshotFile, SnapshotMetadata?, RestoreRoom.Claim?)
    case compact
    /// Removes segments at the end of a compaction or repair. Other jobs on the segments wait for it.
    case removeSegments([UInt64])
    /// Removes other files that nothing needs.
    case removeFiles(UnneededFiles)
    case repair
    /// A read for another member that repairs a segment.
    case sendEntries(EntriesRequest, NodeID)
    case verify
    /// A read for another member that needs a snapshot, and the segments that it uses.
    case readChunk(SnapshotRequest, NodeID, SegmentSet)
    /// A read for a client.
    case archiveChunk(SnapshotName, ChunkSource, RequestTicket)
    /// A read for a client.
    case archiveLog(LogIndex, RequestTicket)
    case writeChunk(SnapshotName)
    case commit(SnapshotName)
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

    /// Whether it writes a second copy of data before the first is removed.
    var rewritesData: Bool {
        switch self {
        case .snapshot, .compact: true
        default: false
        }
    }

    /// Whether it reads for a client, and so takes room for answers.
    var isForClient: Bool {
        switch self {
        case .lookUp(let reads, _): reads.first?.link != nil
        case .archiveChunk, .archiveLog: true
        default: false
        }
    }
}

/// Files of a server that nothing needs any more.
struct UnneededFiles {
    var segments: [UInt64] = []
    var snapshots: [SnapshotFile] = []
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

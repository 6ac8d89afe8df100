import FlotillaWire
import NIOCore

/// A background job on the files of a server. A `StorageWorker` runs it while the node continues.
package struct StorageJob: Sendable {
    /// Identifies the job.
    package var number: UInt64
    /// The server whose files the job uses.
    package var server: ServerUID
    /// What to do.
    package var work: Work
    /// The maximum size of the server's segments; `nil` for the worker's default.
    package var limits: SegmentLimits?

    package init(number: UInt64, server: ServerUID, work: Work, limits: SegmentLimits? = nil) {
        self.limits = limits
        self.number = number
        self.server = server
        self.work = work
    }

    /// The kinds of jobs.
    package enum Work: Sendable {
        /// Writes entries from memory to segments.
        case flush(FlushOrder)
        /// Reads consecutive entries.
        case read([SegmentSlice], maxBytes: Int)
        /// Reads single entries. The segment is `nil` for an entry that no segment shows.
        case lookUp([(index: LogIndex, segment: Segment?)], maxBytes: Int, atLeast: Int)
        /// Writes a snapshot, and the list of entries that the state machine still needs.
        case snapshot(SnapshotOrder)
        /// Computes the checksum of a state as it would be in a snapshot, without writing it.
        case sumUp(FrozenState)
        /// Promotes a checkpoint to a snapshot.
        case promote(SnapshotFile)
        /// Restores a state machine: calls `handlePiece` with each piece of a snapshot, and then with `nil`.
        case restore(SnapshotFile, handlePiece: @Sendable (SnapshotPiece?) throws -> Void)
        /// Finds the segments that are not needed any more because of a snapshot, and rewrites those with few live
        /// entries.
        case compact(CompactionOrder)
        /// Determines which entries of a damaged segment are missing.
        case examine(RepairOrder)
        /// Repairs a damaged segment with entries from other members.
        case repair(RepairOrder, with: ByteBuffer)
        /// Determines which entries a snapshot needs that no segment contains.
        case findGaps(GapsOrder)
        /// Writes such entries, which other members have sent, to new segments.
        case fillGaps(GapsOrder, with: ByteBuffer)
        /// Deletes segments, in this order. No set may show them any more.
        case removeSegments([UInt64])
        /// Deletes snapshots.
        case removeSnapshots([SnapshotFile])
        /// Verifies every byte of a snapshot.
        case verify(SnapshotFile)
        /// Reads a part of a snapshot to send it to another node.
        case readChunk(SnapshotFile, SegmentSet, SnapshotPosition)
        /// Writes a part of a snapshot that another node has sent.
        case writeChunk(ChunkOrder)
        /// Gives a received snapshot and its segments their final names, when all parts are there.
        case commit(SnapshotName)
        /// Deletes a partly received snapshot.
        case abandon
        /// Deletes the files of the server, or moves them to the discarded servers if there is an order for that.
        case removeServer(keeping: DiscardOrder?)
        /// Deletes discarded servers that were kept for this many days.
        case tidyDiscards(now: UInt64, days: Int)
        /// Saves which versions of state machines are approved.
        case noteApprovals([Approval])
        /// Saves the roster.
        case noteRoster(Roster)
        /// Marks the data directory with a format level.
        case markDirectory(FormatLevel)
    }

    /// Whether a request waits for the job. Then it should not queue behind long ones.
    package var isUrgent: Bool {
        switch work {
        case .read, .lookUp, .readChunk, .noteRoster, .markDirectory: true
        default: false
        }
    }
}

/// Entries from memory to write to segments.
package struct FlushOrder: Sendable {
    /// The first entries, of which only those are written that the snapshot needs.
    package var thinned: [MemoryTable.Region] = []
    /// The snapshot, which covers all entries of `thinned`.
    package var snapshot: SnapshotFile?
    /// The entries behind these, which are all written.
    package var regions: [MemoryTable.Region]
    /// The number of the first segment, and a random salt.
    package var number: UInt64
    package var salt: UInt64
    /// Whether the segments of `regions` need not stay in the page cache.
    package var isSeldomRead = false

    package init(_ regions: [MemoryTable.Region], number: UInt64, salt: UInt64) {
        self.regions = regions
        self.number = number
        self.salt = salt
    }
}

/// A snapshot or checkpoint to write.
package struct SnapshotOrder: Sendable {
    package var metadata: SnapshotMetadata
    package var kind: SnapshotKind
    package var salt: UInt64
    /// Returns the encoded client sessions.
    package var sessions: @Sendable () -> [ByteBuffer]
    /// Returns the next piece of the state machine's frozen state; `nil` behind the last.
    package var pieces: @Sendable () throws -> ByteBuffer?
    /// Returns the log entries that the frozen state still needs.
    package var live: @Sendable () -> LiveIndexes

    package init(
        metadata: SnapshotMetadata, kind: SnapshotKind, salt: UInt64, sessions: @escaping @Sendable () -> [ByteBuffer],
        pieces: @escaping @Sendable () throws -> ByteBuffer?, live: @escaping @Sendable () -> LiveIndexes
    ) {
        self.metadata = metadata
        self.kind = kind
        self.salt = salt
        self.sessions = sessions
        self.pieces = pieces
        self.live = live
    }
}

/// The state of a server at one index, which does not change while further commands are applied.
package struct FrozenState: Sendable {
    /// Returns the encoded client sessions.
    package var sessions: @Sendable () -> [ByteBuffer]
    /// Returns the next piece of the state machine's frozen state; `nil` behind the last.
    package var pieces: @Sendable () throws -> ByteBuffer?

    package init(
        sessions: @escaping @Sendable () -> [ByteBuffer], pieces: @escaping @Sendable () throws -> ByteBuffer?
    ) {
        self.sessions = sessions
        self.pieces = pieces
    }
}

/// The parameters for a compaction of a server's segments.
package struct CompactionOrder: Sendable {
    /// The snapshot that says which entries are live.
    package var snapshot: SnapshotFile
    /// Older snapshots that are being read. Their live entries stay too.
    package var pinned: [SnapshotFile] = []
    /// The segment that the last compaction could not read. It is verified first, so that nothing is written in vain.
    package var suspect: UInt64?
    package var segments: SegmentSet
    /// The last entry to compact, which is at or before the last one in the snapshot.
    package var through: LogIndex
    /// Whether to rewrite segments with few live entries, besides deleting those without any.
    package var isMajor: Bool
    /// How many bytes of entries to rewrite at most, as far as whole segments allow. All flushes of the node wait
    /// meanwhile.
    package var maxBytes = 256 << 20
    /// Whether the disk is short of room. Segments are then rewritten for less gain, into files of at most `maxBytes`.
    package var isThorough = false
    package var salt: UInt64

    package init(snapshot: SnapshotFile, segments: SegmentSet, through: LogIndex, isMajor: Bool, salt: UInt64) {
        self.snapshot = snapshot
        self.segments = segments
        self.through = through
        self.isMajor = isMajor
        self.salt = salt
    }
}

/// The result of a compaction.
package struct CompactionOutcome: Sendable {
    /// The segments to delete, in this order. Their files still exist. Delete them when the server's `SegmentSet` no
    /// longer contains them.
    package var needless: [UInt64] = []
    /// The new segments.
    package var written: [Segment] = []
    /// Whether there are more segments to rewrite than one compaction may.
    package var isUnfinished = false
    /// Why some segments were not rewritten.
    package var failure: StorageError?

    /// An empty result, or one that an error has ended.
    package init(failure: StorageError? = nil) { self.failure = failure }
}

/// A part of a snapshot that another node has sent.
package struct ChunkOrder: Sendable {
    package var cluster: ClusterID
    package var snapshot: SnapshotName
    package var position: SnapshotPosition
    package var content: SnapshotPart.Content
    /// The number of the first segment for live entries, and a random salt.
    package var number: UInt64
    package var salt: UInt64

    package init(
        cluster: ClusterID, snapshot: SnapshotName, position: SnapshotPosition, content: SnapshotPart.Content,
        number: UInt64, salt: UInt64
    ) {
        self.cluster = cluster
        self.snapshot = snapshot
        self.position = position
        self.content = content
        self.number = number
        self.salt = salt
    }
}

/// The result of a job.
package struct StorageOutcome: Sendable {
    /// The job's number.
    package var number: UInt64
    /// The job's server.
    package var server: ServerUID
    /// What the job returned, or why it failed.
    package var result: Result<Value, StorageError>

    package init(number: UInt64, server: ServerUID, result: Result<Value, StorageError>) {
        self.number = number
        self.server = server
        self.result = result
    }

    /// The return value of a successful job.
    package enum Value: Sendable {
        /// The new segments. `unread` says why the snapshot could not be read that should tell which entries are
        /// needed; all of them were written then.
        case flushed([Segment], unread: StorageError? = nil)
        case read([MemoryTable.Region])
        /// The entries, one for each index; `nil` for one that does not exist.
        case lookedUp([ByteBuffer?])
        case snapshot(SnapshotFile)
        /// The checksum of a state, and its length.
        case summedUp(UInt32, bytes: Int)
        /// The version of the state machine in the snapshot.
        case restored(MachineVersion)
        case compacted(CompactionOutcome)
        case examined([LogIndex])
        /// The segment that replaces the damaged one; `nil` if none of its entries is needed.
        case repaired(Segment?)
        /// The segments with the entries that were missing.
        case filled([Segment])
        case part(SnapshotPart.Content)
        /// Where the next part must begin; `nil` when the snapshot is complete.
        case progress(SnapshotPosition?)
        case committed(SnapshotFile, SnapshotMetadata, [Segment])
        /// What happened to the data of the deleted server.
        case removed(ServerID, DiscardedFiles.Fate)
        case done
    }
}

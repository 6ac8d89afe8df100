import FlotillaWire
import NIOCore

/// A background job on a member's files. A `StorageWorker` runs the job without blocking the node.
package struct StorageJob: Sendable {
    /// Identifies the job.
    package var number: UInt64
    /// The member whose files the job uses.
    package var server: ServerUID
    /// The operation that the job performs.
    package var work: Work
    /// The maximum size of the member's segments; `nil` for the worker's default.
    package var limits: SegmentLimits?
    /// Whether the member runs an application's state machine, whose code may trap or never return.
    package var isOfApplication = false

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
        /// Reads individual entries from the given segments. The segment is `nil` for an index at which no segment has
        /// a valid entry.
        case lookUp([(index: LogIndex, segment: Segment?)], maxBytes: Int, atLeast: Int)
        /// Writes a snapshot, and the list of entries that the state machine still needs.
        case snapshot(SnapshotOrder)
        /// Computes the checksum of a state as it would be in a snapshot, without writing it.
        case sumUp(FrozenState)
        /// Promotes a checkpoint to a snapshot.
        case promote(SnapshotFile)
        /// Restores a state machine: calls `handlePiece` with each block of the snapshot's contents, and finally with
        /// `nil`.
        case restore(SnapshotFile, handlePiece: @Sendable (SnapshotPiece?) throws -> Void)
        /// Finds the segments that a snapshot has made unnecessary, and rewrites segments in which the state machine
        /// needs only few entries.
        case compact(CompactionOrder)
        /// Determines which entries of a corrupted segment are missing.
        case examine(RepairOrder)
        /// Repairs a corrupted segment with entries from other members.
        case repair(RepairOrder, with: ByteBuffer)
        /// Determines which entries a snapshot needs that no segment contains.
        case findGaps(GapsOrder)
        /// Writes the entries that `findGaps` reported as missing, and that other members have sent, to new segments.
        case fillGaps(GapsOrder, with: ByteBuffer)
        /// Deletes segment files in the given order. The segments must no longer be in the member's `SegmentSet`.
        case removeSegments([UInt64])
        /// Deletes snapshots.
        case removeSnapshots([SnapshotFile])
        /// Verifies every byte of a snapshot.
        case verify(SnapshotFile)
        /// Reads a chunk of a snapshot, to send the chunk to another node.
        case readChunk(SnapshotFile, SegmentSet, SnapshotPosition)
        /// Writes a chunk of a snapshot that another node has sent.
        case writeChunk(ChunkOrder)
        /// Gives a received snapshot and its segments their final names, after all chunks have been written.
        case commit(SnapshotName)
        /// Deletes a partly received snapshot.
        case abandon
        /// Deletes the member's files. If `keeping` is not `nil`, moves the files to the `discarded` directory instead,
        /// where they are kept for a few days.
        case removeServer(keeping: DiscardOrder?)
        /// Deletes the data of deleted members that has been kept for more than `days` days.
        case tidyDiscards(now: UInt64, days: Int, freeBytes: Int)
        /// Saves which versions of state machines are approved.
        case noteApprovals([Approval])
        /// Saves the roster, the table of the fleet's nodes.
        case noteRoster(Roster)
        /// Saves the names that the fleet's trees have used.
        case noteTreeNames(UsedTreeNames)
        /// Saves the members whose state cannot be trusted.
        case noteDistrusted([ServerUID: Distrust])
        /// Replaces the file `restores`.
        case noteRestores([ServerUID: RestoreDecision])
        /// Copies a snapshot with fields that the node is about to discard, and ends with `restored`.
        case keepSnapshot(SnapshotFile, DiscardOrder, fields: [String])
        /// Records a format level in the data directory's identity file.
        case markDirectory(FormatLevel)
    }

    /// Whether a request is waiting for the job's result. An urgent job should not be queued after long-running jobs.
    package var isUrgent: Bool {
        switch work {
        case .read, .lookUp, .readChunk, .noteRoster, .noteTreeNames, .noteDistrusted, .noteRestores, .markDirectory:
            true
        default: false
        }
    }

    /// Whether the job encodes a whole state, which can take seconds of processor time.
    package var encodesState: Bool {
        switch work {
        case .snapshot, .sumUp: true
        default: false
        }
    }
}

/// The parameters for flushing entries from the memory table to segments.
package struct FlushOrder: Sendable {
    /// The oldest entries to flush, which `snapshot` covers. Only the entries that the snapshot needs, and the last
    /// entry, are written.
    package var thinned: [MemoryTable.Region] = []
    /// The snapshot, which covers all entries of `thinned`.
    package var snapshot: SnapshotFile?
    /// The entries that follow `thinned`. All of these entries are written.
    package var regions: [MemoryTable.Region]
    /// The number of the first segment, and a random salt.
    package var number: UInt64
    package var salt: UInt64
    /// Whether the segments for `regions` will seldom be read, so that writes may bypass the page cache.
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
    /// Returns the next block of the serialized state machine, or `nil` after the last block.
    package var pieces: @Sendable () throws -> ByteBuffer?
    /// Returns the indexes of the log entries that the snapshot's state still needs.
    package var live: @Sendable () -> LiveIndexes
    /// If set, replaces `pieces`, and returns all blocks after checking them.
    package var verified: (@Sendable () throws -> (pieces: [ByteBuffer], fields: DeclaredFields?))?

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

/// A copy of a member's state at one log index, which does not change while further commands are applied.
package struct FrozenState: Sendable {
    /// Returns the encoded client sessions.
    package var sessions: @Sendable () -> [ByteBuffer]
    /// Returns the next block of the serialized state machine, or `nil` after the last block.
    package var pieces: @Sendable () throws -> ByteBuffer?

    package init(
        sessions: @escaping @Sendable () -> [ByteBuffer], pieces: @escaping @Sendable () throws -> ByteBuffer?
    ) {
        self.sessions = sessions
        self.pieces = pieces
    }
}

/// The parameters for a compaction of a member's segments.
package struct CompactionOrder: Sendable {
    /// The snapshot that lists the live entries, which are the entries that the state machine still needs.
    package var snapshot: SnapshotFile
    /// Older snapshots that are being read. The compaction also keeps the entries that these snapshots need.
    package var pinned: [SnapshotFile] = []
    /// The number of the segment that the previous compaction could not read. This segment is verified first, so that
    /// the compaction does not write a file that it must then discard.
    package var suspect: UInt64?
    package var segments: SegmentSet
    /// The last index to compact, which is at most the snapshot's last index.
    package var through: LogIndex
    /// Whether to also rewrite segments with few live entries, in addition to deleting segments with no live entries.
    package var isMajor: Bool
    /// The maximum number of entry bytes to rewrite, which the last new segment may exceed. The limit matters because
    /// all of the node's flushes wait for the compaction.
    package var maxBytes = 256 << 20
    /// Whether the disk is low on space. If so, segments are rewritten even for a smaller saving, into files of at most
    /// `maxBytes`.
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
    /// The numbers of the segments to delete, in the order of deletion. The files still exist, and must be deleted only
    /// after the segments have been removed from the member's `SegmentSet`.
    package var needless: [UInt64] = []
    /// The new segments.
    package var written: [Segment] = []
    /// Whether the compaction stopped at its size limit while more segments remained to be rewritten.
    package var isUnfinished = false
    /// Why some segments were not rewritten.
    package var failure: StorageError?

    /// Creates an empty result. Pass `failure` if an error aborted the compaction.
    package init(failure: StorageError? = nil) { self.failure = failure }
}

/// The parameters for writing a snapshot chunk that another node has sent.
package struct ChunkOrder: Sendable {
    package var cluster: ClusterID
    package var snapshot: SnapshotName
    package var position: SnapshotPosition
    package var content: SnapshotPart.Content
    /// The number for the first segment that will hold the log entries received with the snapshot, and a random salt.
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
    /// The member whose files the job used.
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
        /// The new segments of a flush. `unread` is set if the snapshot that lists the needed entries could not be
        /// read, in which case all entries were written.
        case flushed([Segment], unread: StorageError? = nil)
        case read([MemoryTable.Region])
        /// The entries in the order of the requested indexes. An element is `nil` if the entry does not exist.
        case lookedUp([ByteBuffer?])
        case snapshot(SnapshotFile)
        /// The checksum of a member's state, and the size of the serialized state machine.
        case summedUp(UInt32, bytes: Int)
        /// The state machine version and the declared fields of a snapshot, or the directory to which it was copied.
        case restored(MachineVersion, declared: DeclaredFields? = nil, copy: String? = nil)
        case compacted(CompactionOutcome)
        case examined([LogIndex])
        /// The segment that replaces the corrupted segment; `nil` if none of the corrupted segment's entries is needed.
        case repaired(Segment?)
        /// The segments with the entries that were missing.
        case filled([Segment])
        case part(SnapshotPart.Content)
        /// The position at which the next snapshot chunk must begin; `nil` when the snapshot is complete.
        case progress(SnapshotPosition?)
        case committed(SnapshotFile, SnapshotMetadata, [Segment])
        /// What happened to the data of the deleted member.
        case removed(ServerID, DiscardedFiles.Fate)
        case done
    }
}

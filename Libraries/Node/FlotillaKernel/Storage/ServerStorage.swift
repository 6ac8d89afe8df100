import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// What the kernel knows of a server's files, and of the jobs that work on them.
package struct ServerStorage {
    /// The segments, and which entries each of them shows.
    package internal(set) var segments: SegmentSet
    /// The snapshots and checkpoints.
    package internal(set) var snapshots: SnapshotSet
    /// Each entry through this index is in a segment, or a snapshot covers it and does not need it. A truncation lowers
    /// this.
    package internal(set) var flushed: LogIndex
    /// The entries in log files up to this one were written again, into a later one.
    var rewrittenThrough: UInt64 = 0
    /// The snapshot that replaces the log through its index, as a durable record in the write-ahead log says.
    package internal(set) var floor: SnapshotFile?

    /// Whether a job changes the segments, or the snapshots: one of each at a time. Its end starts the jobs that had to
    /// wait.
    package internal(set) var isWritingSegments = false
    package internal(set) var isWritingSnapshot = false
    /// The lowest index from which the log was truncated since the job on the segments began.
    var truncatedFrom: LogIndex?
    /// Whether a compaction is due: some segments may not be needed any more.
    var wantsCompaction = false
    /// The snapshot that the job on the segments reads, if any. Its file must stay until the job ends.
    @Indirect var compactingBy: SnapshotFile?
    /// What could not be removed because the disk was full. That is tried again.
    @Indirect var unremoved: UnneededFiles?
    /// The number of minor compactions since the last major one.
    var minorCompactions = 0
    /// When the last compaction is repeated or continued. No segments are rewritten until then.
    @Indirect var compactionPauseEnd: Instant?
    /// How many compactions could not read since a major one has succeeded, and the segment of the last.
    @Indirect var unreadCompactions: (count: Int, segment: UInt64?)?
    /// The current round; `nil` while there is nothing to reclaim.
    @Indirect var round: ReclaimRound?
    /// Whether the server had segments when the node started, and no round has begun since.
    var hasRecoveredSegments: Bool
    /// The server has given back what it could when it had applied through here.
    var reclaimedAt = LogIndex.zero
    /// The tail of the log does not go back to this index.
    var tailLimit = LogIndex.zero

    /// Entries that were read from segments for followers, one element for each read, and whether such a read is under
    /// way.
    var fetched: [[MemoryTable.Region]] = []
    package var isFetching = false
    /// The epoch of the log when that read began. If it differs at the end, the result is dropped.
    var fetchEpoch = LogEpoch.zero
    /// Entries that were read from segments to be applied next, and whether such a read is under way.
    var replay: [MemoryTable.Region] = []
    package internal(set) var isReplaying = false
    /// When to retry a read that has failed; `nil` unless one has.
    package internal(set) var readRetryAt: Instant?
    /// The repair that is under way, and the one that follows it.
    @Indirect var repair: Repair?
    var nextRepair: WaitingRepair?
    /// The entries that no member had; `nil` if there never was one.
    @Indirect var lostEntries: LostEntries?
    /// When a search for entries that the snapshot needs last ended without any.
    var gapsUnfilledAt: Instant?
    /// The snapshot that is read again at `readRetryAt`, and since when the server has no machine for that reason.
    @Indirect var unreadSnapshot: SnapshotFile?
    var unreadSince: Instant?
    /// Whether that snapshot came from another member. The machine is then notified of the installation once it is
    /// restored.
    var isUnreadInstalled = false
    /// Damaged snapshots. They are offered to no member.
    var damagedSnapshots: [SnapshotFile] = []
    /// Whether the newest snapshot is damaged, so that the next one may replace it at the same index, and when that was
    /// last found.
    var isSnapshotDamaged = false
    var snapshotReplacedAt: Instant?

    /// The snapshot from which the machine is being restored. The outcome of an earlier restore is ignored.
    @Indirect var restoring: SnapshotFile? { didSet { isRestoring = restoring != nil } }
    /// Whether `restoring` is set. Each turn reads this for each server, so it is stored by itself.
    package private(set) var isRestoring = false
    /// Whether a snapshot of another member is durable here, and the machine and the log don't start from it yet. Until
    /// they do, no segment may be written.
    package internal(set) var isInstalling = false
    /// Whether there is no machine yet, because its snapshot was not read.
    var isMachineMissing = false
    /// The release cursor: the machine does not need the log through here.
    var cursor = LogIndex.zero
    /// Whether the machine has asked for a checkpoint.
    var wantsCheckpoint = false
    var snapshotRetry = SnapshotRetry()

    /// The snapshot that is being received.
    @Indirect package internal(set) var incoming: IncomingTransfer?
    /// The client that has sent the snapshot which is being installed. It gets its response after the installation.
    var installWaiter: RequestTicket?
    /// The snapshots that are being sent, by their receivers.
    var outgoing: [ServerUID: OutgoingTransfer] = [:]
    /// The snapshots that clients read, by their connections.
    var archiveReads: [LinkID: OutgoingTransfer] = [:]
    /// The clients that read the log; the one that has asked last is at the end.
    var logReaders: [LogReader] = []
    /// Whether the server is in the kernel's `serversHoldingLog`.
    var isHoldingLog = false
    /// Until when offers are ignored, because the disk had no room for the last snapshot.
    @Indirect var receivesFrom: Instant?
    /// Whether something is kept for outgoing transfers, and still to be released.
    var mustReleaseSent = false

    /// The storage of a recovered server, or of a new one where there are no files.
    init(uid: ServerUID, cluster: ClusterID, files: ServerFiles?, flushed: LogIndex) {
        segments = files?.segments ?? SegmentSet(uid: uid)
        snapshots =
            files?.snapshots ?? SnapshotSet(directory: SnapshotDirectory(path: "", server: uid, cluster: cluster))
        hasRecoveredSegments = files?.segments.segments.isEmpty == false
        floor = snapshots.newestSnapshot
        self.flushed = flushed
    }

    /// Whether the state machine can be expected to write the next snapshot.
    var canSnapshot: Bool { !snapshotRetry.isBlockedByMachine }

    /// Whether a snapshot is being received, sent or read by a client, or something is still kept for that.
    var isTransferring: Bool { incoming != nil || mustReleaseSent || !outgoing.isEmpty || !archiveReads.isEmpty }

    /// The snapshots that are being read. Their files must stay.
    var filesInUse: [SnapshotFile] {
        [compactingBy, repair?.snapshot].compactMap { $0 } + outgoing.values.compactMap(\.file)
            + archiveReads.values.compactMap(\.file)
    }

    /// The older snapshots whose live entries must stay for their readers.
    func pinnedFiles(at now: Instant) -> [SnapshotFile] {
        let read = outgoing.values.compactMap { $0.pinnedFile(at: now) } + archiveReads.values.compactMap(\.file)
        return snapshots.snapshots.filter { $0 != floor && $0.liveCount > 0 && read.contains($0) }
    }

    /// The snapshot with a name, if it is still there.
    func snapshot(_ name: SnapshotName) -> SnapshotFile? {
        snapshots.snapshots.first { $0.index == name.index && $0.term == name.term }
    }

    /// Whether a truncation hides entries in segments behind `flushed`. Only the write-ahead log has a record of it,
    /// until a newer segment hides these entries. So that segment must be written even if nothing needs its entries.
    var hasUnwrittenTruncation: Bool { segments.lastTruncated > flushed || isWritingSegments && truncatedFrom != nil }

    /// The server does not need the write-ahead log for entries through this index.
    var covered: LogIndex {
        guard let floor, floor.liveCount == 0, !hasUnwrittenTruncation else { return flushed }
        return max(flushed, floor.index)
    }
}

extension ServerStorage {
    /// What stays of it while the server is stopped: the files, and the jobs that write them.
    var stopped: ServerStorage {
        var stopped = self
        stopped.fetched = []
        stopped.isFetching = false
        stopped.replay = []
        stopped.isReplaying = false
        stopped.readRetryAt = nil
        stopped.unreadSnapshot = nil
        stopped.unreadSince = nil
        stopped.isUnreadInstalled = false
        stopped.restoring = nil
        stopped.isMachineMissing = false
        stopped.cursor = .zero
        stopped.wantsCheckpoint = false
        stopped.nextRepair = nil
        // No job works on the repair, or the server would not stop. The next read finds the damage again.
        stopped.repair = nil
        stopped.snapshotRetry.reset()
        stopped.incoming = nil
        stopped.outgoing = [:]
        stopped.archiveReads = [:]
        stopped.logReaders = []
        stopped.isHoldingLog = false
        stopped.round = nil
        return stopped
    }
}

import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// The segments and snapshots of one member, and the state of the background work on those files.
///
/// Other modules can only read a `ServerLog`. `LogStore` changes it, and every change is reported to its `LogOwner`.
package final class ServerLog {
    let uid: ServerUID
    let cluster: ClusterID
    /// The entries in memory. Only the `LogHost` changes the table, because the `LogHost` accounts for the table's
    /// memory.
    package let table: MemoryTable
    package let policy: StoragePolicy
    /// `unowned` is safe because the store reaches a log only through the log's owner.
    private unowned var owner: (any LogOwner)?

    // MARK: Files

    /// The member's segments. Invariant: a segment is removed from the set before its file is deleted.
    package private(set) var segments: SegmentSet { didSet { changed() } }
    /// The snapshots and checkpoints.
    ///
    /// Invariant: neither `floor` nor a file in `filesInUse` is removed.
    package private(set) var snapshots: SnapshotSet { didSet { changed() } }
    /// Every entry through this index is in a segment, or is covered by a snapshot that does not need the entry.
    ///
    /// Invariant: only a truncation or a reset lowers the index.
    package private(set) var flushed: LogIndex { didSet { changed() } }
    /// The current snapshot, which replaces the log through the snapshot's index. Recovery starts from this snapshot or
    /// from a later snapshot.
    ///
    /// Invariant: the snapshot's index never decreases, and the log is never truncated at or before that index.
    package private(set) var floor: SnapshotFile? { didSet { changed() } }
    /// The sequence number of the last WAL file out of which this member's entries were copied to a later WAL file.
    ///
    /// Invariant: the number never decreases.
    private(set) var carriedThrough: UInt64 = 0 { didSet { changed() } }

    // MARK: Work on the files

    package internal(set) var work = FileWork() { didSet { changed() } }
    var compaction = Compaction() { didSet { changed() } }
    package internal(set) var reclaiming: Reclaiming { didSet { changed() } }
    var failedRemovals = FailedRemovals() { didSet { changed() } }
    package internal(set) var corruptedSnapshots = CorruptedSnapshots() { didSet { changed() } }
    /// The repair in progress, if any. Invariant: unless the repair is in the `fetching` phase, `work.segmentJob` is
    /// `repair`.
    @Indirect var repair: Repair? { didSet { changed() } }
    package internal(set) var repairBacklog = RepairBacklog() { didSet { changed() } }

    // MARK: Transfers and readers

    /// The snapshot that is being received.
    ///
    /// Invariant: no flush or repair job starts during the transfer. The job's segments would have higher numbers than
    /// the snapshot's segments, and would supersede them.
    @Indirect package internal(set) var incoming: IncomingTransfer? { didSet { changed() } }
    /// The time until which snapshot offers are ignored because the last snapshot did not fit on the disk. Only a
    /// successful transfer resets the value to `nil`.
    @Indirect package internal(set) var offersIgnoredUntil: Instant? { didSet { changed() } }
    package internal(set) var outgoing = OutgoingTransfers() { didSet { changed() } }
    package internal(set) var clients = ClientReaders() { didSet { changed() } }
    /// Whether log compaction is being delayed because readers, such as archivers, still need older entries.
    var isHeldForReaders = false { didSet { changed() } }

    /// Creates the log of a recovered member, or of a new member if `files` is `nil`.
    package init(uid: ServerUID, cluster: ClusterID, table: MemoryTable, files: ServerFiles?, policy: StoragePolicy) {
        self.uid = uid
        self.cluster = cluster
        self.table = table
        self.policy = policy
        segments = files?.segments ?? SegmentSet(uid: uid)
        snapshots =
            files?.snapshots ?? SnapshotSet(directory: SnapshotDirectory(path: "", server: uid, cluster: cluster))
        flushed = table.firstIndex.previous
        floor = files?.snapshots.newestSnapshot
        reclaiming = Reclaiming(hasRecoveredSegments: files?.segments.segments.isEmpty == false)
        if floor != nil { compaction.requestAfterRestart() }
    }

    /// Creates a log that takes over from `old` when a member is stopped or started, because the node then replaces the
    /// `LogOwner` object that represents the member.
    ///
    /// The new log inherits the files and the running jobs of `old`, but not its transfers, readers or repairs. A later
    /// read detects any corruption again.
    package init(succeeding old: ServerLog, isStarting: Bool) {
        // The old log must have no incoming snapshot transfer and no repair. A running member's log is closed before
        // this call. A stopped member knows no other members, and so never starts a transfer or a repair.
        precondition(old.incoming == nil && old.repair == nil, "the previous log was not closed")
        precondition(!old.work.isInstalling, "a server cannot stop while it installs a snapshot")
        (uid, cluster, table, policy) = (old.uid, old.cluster, old.table, old.policy)
        segments = old.segments
        snapshots = old.snapshots
        flushed = old.flushed
        floor = old.floor
        reclaiming = old.reclaiming
        carriedThrough = old.carriedThrough
        work = old.work
        compaction = old.compaction
        failedRemovals = old.failedRemovals
        corruptedSnapshots = old.corruptedSnapshots
        repairBacklog = old.repairBacklog
        offersIgnoredUntil = old.offersIgnoredUntil
        outgoing = old.outgoing
        outgoing.removeAll()
        reclaiming.endRound()
        repairBacklog.setWaiting(nil)
        if isStarting, floor != nil { compaction.requestAfterRestart() }
    }

    package func attach(to owner: any LogOwner) {
        precondition(self.owner == nil, "a log has only one owner")
        self.owner = owner
    }

    private func changed() { owner?.logChanged() }

    // MARK: Changing segments

    /// The size of the range of segment numbers reserved for one job, which is more than any job needs.
    static let segmentNumbersPerJob: UInt64 = 1 << 20

    /// Reserves the numbers for the segments of one job, and returns the first number.
    func reserveSegmentNumbers() -> UInt64 {
        let number = segments.nextNumber
        segments.reserve(through: number + Self.segmentNumbersPerJob)
        return number
    }

    /// Adds the result of the running flush, except for entries that were truncated during the flush.
    func addFlushed(_ written: [Segment], through last: LogIndex) {
        precondition(work.segmentJob == .flush, "flushed segments without a flush")
        for segment in written { _ = segments.add(segment, truncatedFrom: work.truncatedFrom) }
        flushed = max(flushed, min(last, work.truncatedFrom?.previous ?? last))
    }

    /// Adds segments that contain only committed entries.
    ///
    /// - Returns: the numbers of the segments that the new segments replace.
    @discardableResult
    func addCommitted(_ written: [Segment]) -> [UInt64] {
        precondition(work.isWritingSegments && work.segmentJob != .flush, "segments without a job that writes them")
        return written.flatMap { segments.add($0) }
    }

    func removeSegments(_ numbers: [UInt64]) {
        precondition(work.segmentJob == .compaction, "only a compaction removes segments")
        segments.remove(numbers: numbers)
    }

    func truncate(from index: LogIndex) {
        precondition(index > floorIndex, "a truncation at \(index) reaches the snapshot at \(floorIndex)")
        segments.truncate(from: index)
        flushed = min(flushed, index.previous)
        work.recordTruncation(from: index)
    }

    /// Discards all entries of the old log, both before and after `index`, when an installed snapshot replaces the log.
    /// The segment files remain until they are compacted.
    func reset(after index: LogIndex) {
        precondition(work.isInstalling, "only an installed snapshot replaces the log")
        segments.truncate(from: LogIndex(1))
        flushed = index
        work.recordTruncation(from: index.next)
    }

    func markCarried(through file: UInt64) {
        precondition(file >= carriedThrough, "entries were already copied out of a later WAL file than \(file)")
        carriedThrough = file
    }

    // MARK: Changing snapshots

    /// Adds a snapshot or checkpoint that this member has written. Removes any checkpoint at the same index, because
    /// promoting a checkpoint to a snapshot renames its file.
    func addWritten(_ file: SnapshotFile) {
        snapshots.remove(snapshots.checkpoints.filter { $0.index == file.index })
        snapshots.insert(file)
    }

    func addReceived(_ file: SnapshotFile, with liveEntries: [Segment]) {
        precondition(work.isInstalling, "a received snapshot without an installation")
        snapshots.insert(file)
        addCommitted(liveEntries)
    }

    /// Marks the log as flushed through the index of a received snapshot. The entries that the snapshot refers to
    /// arrived with it and are already in segments.
    func markInstalled(_ file: SnapshotFile) {
        precondition(work.isInstalling, "no snapshot is being installed")
        flushed = max(flushed, file.index)
    }

    func raiseFloor(to file: SnapshotFile) {
        precondition(file.kind == .snapshot && file.index >= floorIndex, "\(file.name) cannot become the floor")
        floor = file
    }

    func removeSnapshots(_ files: [SnapshotFile]) {
        precondition(!files.contains { $0 == floor || filesInUse.contains($0) }, "a removed snapshot is still needed")
        snapshots.remove(files)
    }
}

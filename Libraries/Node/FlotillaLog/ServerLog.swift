import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// The segments and snapshots of one server, and the state of the work on those files.
///
/// Other modules can only read a log. `LogStore` changes the log, and every change is reported to the log's owner.
package final class ServerLog {
    let uid: ServerUID
    let cluster: ClusterID
    /// The entries in memory. Only the host changes the table, because the host accounts for its memory.
    package let table: MemoryTable
    package let policy: StoragePolicy
    /// `unowned` is safe because the store reaches a log only through the log's owner.
    private unowned var owner: (any LogOwner)?

    // MARK: Files

    /// Invariant: a segment leaves the set before its file is deleted.
    package private(set) var segments: SegmentSet { didSet { changed() } }
    /// The snapshots and checkpoints.
    ///
    /// Invariant: neither `floor` nor a file in `filesInUse` is removed.
    package private(set) var snapshots: SnapshotSet { didSet { changed() } }
    /// Every entry through this index is in a segment, or is covered by a snapshot that does not need the entry.
    ///
    /// Invariant: only a truncation or a reset lowers the index.
    package private(set) var flushed: LogIndex { didSet { changed() } }
    /// The snapshot that replaces the log through its index. Recovery starts from this snapshot or from a later snapshot.
    ///
    /// Invariant: the index never decreases, and no truncation reaches it.
    package private(set) var floor: SnapshotFile? { didSet { changed() } }
    /// The entries in the WAL files through this sequence number were copied to a later file.
    ///
    /// Invariant: the number never decreases.
    private(set) var carriedThrough: UInt64 = 0 { didSet { changed() } }

    // MARK: Work on the files

    package internal(set) var work = FileWork() { didSet { changed() } }
    var compaction = Compaction() { didSet { changed() } }
    package internal(set) var reclaiming: Reclaiming { didSet { changed() } }
    var failedRemovals = FailedRemovals() { didSet { changed() } }
    package internal(set) var damagedSnapshots = DamagedSnapshots() { didSet { changed() } }
    /// Invariant: outside the phase `fetching`, the segment job is `repair`.
    @Indirect var repair: Repair? { didSet { changed() } }
    package internal(set) var repairBacklog = RepairBacklog() { didSet { changed() } }

    // MARK: Transfers and readers

    /// The snapshot that is being received.
    ///
    /// Invariant: no flush or repair job starts during the transfer. Its segments would count as newer than the
    /// snapshot's segments, and would hide them.
    @Indirect package internal(set) var incoming: IncomingTransfer? { didSet { changed() } }
    /// Until when offers are ignored because the last snapshot did not fit on the disk. Only a successful transfer
    /// clears the time.
    @Indirect package internal(set) var offersIgnoredUntil: Instant? { didSet { changed() } }
    package internal(set) var outgoing = OutgoingTransfers() { didSet { changed() } }
    package internal(set) var clients = ClientReaders() { didSet { changed() } }
    /// Whether readers keep the log longer than its tail.
    var isHeldForReaders = false { didSet { changed() } }

    /// Creates the log of a recovered server, or of a new server if there are no files.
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

    /// Creates the log for the object that replaces a server when the server stops or starts again. The files and the
    /// running jobs carry over. Transfers, readers and repairs do not; the next read finds any damage again.
    package init(succeeding old: ServerLog, isStarting: Bool) {
        // A stopped server knows no other members, so it starts neither a transfer nor a repair.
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
        damagedSnapshots = old.damagedSnapshots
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

    /// More segments than any job writes.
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

    /// Hides all entries of the old log, before and after the last entry of the installed snapshot.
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

    /// Adds a snapshot or checkpoint of this server. A promoted checkpoint no longer exists under its old name.
    func addWritten(_ file: SnapshotFile) {
        snapshots.remove(snapshots.checkpoints.filter { $0.index == file.index })
        snapshots.insert(file)
    }

    func addReceived(_ file: SnapshotFile, with liveEntries: [Segment]) {
        precondition(work.isInstalling, "a received snapshot without an installation")
        snapshots.insert(file)
        addCommitted(liveEntries)
    }

    /// The entries that a received snapshot needs arrived with the snapshot, so they need no flush.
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

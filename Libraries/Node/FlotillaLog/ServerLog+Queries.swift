import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Values that are derived from the state of a `ServerLog`.
extension ServerLog {
    /// The last index of the current snapshot (`floor`), or zero if there is no snapshot.
    package var floorIndex: LogIndex { floor?.index ?? .zero }

    package var isRepairing: Bool { repair != nil }

    /// Whether a snapshot is being received, sent to another member or read by a client, or whether files that were
    /// retained for a finished transfer have not been released yet.
    package var isTransferring: Bool { incoming != nil || outgoing.keepsFiles || clients.areReadingSnapshots }

    /// Whether a flush or a repair job may start.
    var acceptsNewSegments: Bool { !work.isWritingSegments && incoming == nil }

    // MARK: Entries

    /// Whether segments contain truncated entries after `flushed`, or may contain them once the running job finishes.
    ///
    /// Only the WAL records the truncation until a newer segment supersedes those entries. That segment must therefore
    /// be written even if its own entries are not needed.
    var hasUnwrittenTruncation: Bool {
        segments.lastTruncated > flushed || work.isWritingSegments && work.truncatedFrom != nil
    }

    /// Whether the entries that the current snapshot (`floor`) covers can be discarded without being flushed.
    private var floorReplacesEntries: Bool { floor?.liveCount == 0 && !hasUnwrittenTruncation }

    /// The index through which the member's entries are stored in segments or replaced by a snapshot, and so are no
    /// longer needed in the WAL.
    package var covered: LogIndex { floorReplacesEntries ? max(flushed, floorIndex) : flushed }

    /// Returns the index through which entries may be removed from the memory table.
    ///
    /// - Parameters:
    ///   - settled: The last entry that the member could read from a segment instead, normally the last applied entry.
    ///   - base: The last compacted index of the Raft log.
    package func lastReleasableEntry(settled: LogIndex, base: LogIndex) -> LogIndex {
        max(min(flushed, settled), floorReplacesEntries ? base : .zero)
    }

    /// The size of the segments, snapshots and checkpoints, and of the entries in memory.
    package var storedBytes: Int {
        let files = snapshots.snapshots + snapshots.checkpoints
        return Int(clamping: files.reduce(segments.fileBytes) { $0 + $1.bytes }) + table.byteCount
    }

    // MARK: Snapshots

    func snapshot(_ name: SnapshotName) -> SnapshotFile? { snapshots.snapshots.first { SnapshotName($0) == name } }

    /// Whether a flush is required before a snapshot can be sent. The log entries that a snapshot refers to are sent
    /// from segments, so they must be flushed first.
    func needsFlush(toSend file: SnapshotFile) -> Bool { file.liveCount > 0 && flushed < file.index }

    /// The snapshots that are being read.
    var filesInUse: [SnapshotFile] {
        [work.snapshotInUse, repair?.snapshot].compactMap { $0 } + outgoing.files + clients.files
    }

    /// Returns the snapshots, other than the current `floor`, that are being sent or read and that refer to log
    /// entries. Compaction must keep those entries.
    func pinnedFiles(at now: Instant) -> [SnapshotFile] {
        let read = outgoing.pinnedFiles(at: now).map(\.file) + clients.files
        return snapshots.snapshots.filter { $0 != floor && $0.liveCount > 0 && read.contains($0) }
    }

    func address(of member: ServerUID) -> ConsensusAddress {
        ConsensusAddress(cluster: cluster, sender: uid, target: member)
    }
}

extension SnapshotName {
    init(_ file: SnapshotFile) { self.init(index: file.index, term: file.term) }
}

import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Facts that follow from the state of a log.
extension ServerLog {
    /// The index of `floor`, or zero.
    package var floorIndex: LogIndex { floor?.index ?? .zero }

    package var isRepairing: Bool { repair != nil }

    /// Whether a snapshot is being received, sent or read by a client, or files are still kept for that purpose.
    package var isTransferring: Bool { incoming != nil || outgoing.keepsFiles || clients.areReadingSnapshots }

    /// Whether a flush or a repair job may start.
    var acceptsNewSegments: Bool { !work.isWritingSegments && incoming == nil }

    // MARK: Entries

    /// Whether a truncation hides entries in segments after `flushed`. Only the WAL records the truncation until a
    /// newer segment hides those entries, so that segment must be written even if nothing needs its entries.
    var hasUnwrittenTruncation: Bool {
        segments.lastTruncated > flushed || work.isWritingSegments && work.truncatedFrom != nil
    }

    /// Whether the entries that the floor covers need not be flushed.
    private var floorReplacesEntries: Bool { floor?.liveCount == 0 && !hasUnwrittenTruncation }

    /// The server does not need the WAL for the entries through this index.
    package var covered: LogIndex { floorReplacesEntries ? max(flushed, floorIndex) : flushed }

    /// Returns the last entry that may leave memory.
    ///
    /// - Parameters:
    ///   - settled: the last entry that the server could read from a segment instead, normally the last applied entry.
    ///   - base: the index after which the Raft log begins.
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

    /// Whether a snapshot cannot be sent yet, because its live entries are sent from segments.
    func needsFlush(toSend file: SnapshotFile) -> Bool { file.liveCount > 0 && flushed < file.index }

    /// The snapshots that are being read.
    var filesInUse: [SnapshotFile] {
        [work.snapshotInUse, repair?.snapshot].compactMap { $0 } + outgoing.files + clients.files
    }

    /// The snapshots other than the floor whose live entries must stay for their readers.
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

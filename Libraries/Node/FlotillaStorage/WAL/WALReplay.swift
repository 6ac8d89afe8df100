import FlotillaWire

/// Rebuilds the state of a node by applying the records of its write-ahead log in order.
struct WALReplay {
    private(set) var nodeState = WALNodeState()
    private var servers: [ServerUID: RecoveredServer] = [:]
    /// The members whose data is corrupted. Further inconsistencies in these members' records are not reported, because
    /// they may be consequences of the first corruption.
    private var corrupted: Set<ServerUID> = []
    /// The count and running checksum of the records since the current checkpoint began; `nil` outside a checkpoint.
    private var checkpoint: (records: UInt32, checksum: UInt32)?
    /// The state in each member's snapshots and segments, on top of which the records are applied.
    private let bases: [ServerUID: RecoveredBase]

    private var filter: EntryFilter

    init(bases: [ServerUID: RecoveredBase] = [:], filter: EntryFilter = .all) {
        self.bases = bases
        self.filter = filter
    }

    /// The sequence number of the oldest needed file, according to the records replayed so far; 0 until a record
    /// specifies it.
    private(set) var oldestSequence: UInt64 = 0
    /// Whether the checkpoint (the copy of the node's state) at the start of the current file has been read completely.
    private(set) var hasCheckpoint = false

    /// The members in the order of their creation.
    var sortedServers: [RecoveredServer] {
        nodeState.liveServers.compactMap { uid in
            var server = servers[uid]
            server?.finish()
            server?.knownEnd = nodeState.end(of: uid)
            return server
        }
    }

    /// The members with entries in the current file.
    private(set) var contents = WALFileTally()

    mutating func beginFile() {
        contents.removeAll()
        checkpoint = nil
        hasCheckpoint = false
    }

    /// The gap, if any, in the Raft log of the member whose entries were applied most recently.
    private var gap: (server: ServerUID, entries: ClosedRange<LogIndex>)?

    /// Returns and clears the gap before the most recently applied entries, if there is a gap.
    mutating func consumeGap() -> (server: ServerUID, entries: ClosedRange<LogIndex>)? {
        defer { gap = nil }
        return gap
    }

    /// Marks a member as corrupted.
    mutating func markCorrupted(_ uid: ServerUID) { corrupted.insert(uid) }

    /// Whether a member is corrupted.
    func isCorrupted(_ uid: ServerUID) -> Bool { corrupted.contains(uid) }

    /// Applies a record.
    ///
    /// - Returns: the inconsistency, if the record contradicts earlier records.
    mutating func apply(_ read: WALReadRecord) -> Inconsistency? {
        switch read.content {
        case .item(.checkpointBegin(let oldest)):
            oldestSequence = max(oldestSequence, oldest)
            checkpoint = (0, 0)
            return nil
        case .item(.checkpointEnd(let records, let checksum)):
            let counted = checkpoint
            checkpoint = nil
            guard let counted, counted == (records, checksum) else { return Inconsistency(kind: .recordPayload) }
            hasCheckpoint = true
            return nil
        case .item(.record(let record)):
            count(read.checksum)
            return apply(record)
        case .unreadable:
            count(read.checksum)
            return nil
        case .entries(let record, let runs, let configurations):
            return apply(record, runs: runs, configurations: configurations)
        }
    }

    private mutating func count(_ checksum: UInt32) {
        guard let counted = checkpoint else { return }
        let rolled = withUnsafeBytes(of: checksum.littleEndian) {
            Checksum.crc32c($0, continuing: counted.checksum)
        }
        checkpoint = (counted.records + 1, rolled)
    }

    private mutating func apply(_ record: WALRecord) -> Inconsistency? {
        if let uid = record.uid, !isKnown(record, uid) {
            return nodeState.isLost(uid) ? nil : report(.unknownServer, uid)
        }
        nodeState.apply(record)
        switch record {
        case .entries, .peer, .logEnd: break
        case .filesReleased(let oldest): oldestSequence = max(oldestSequence, oldest)
        case .hardState(let uid, let state): servers[uid]?.hardState = state
        case .truncated(let uid, let from):
            servers[uid]?.truncate(from: from)
            contents.truncate(uid, from: from)
        case .serverCreated(let creation):
            guard let known = servers[creation.uid] else {
                servers[creation.uid] = RecoveredServer(
                    creation: creation, base: bases[creation.uid] ?? RecoveredBase())
                break
            }
            if known.creation != creation { return report(.recordPayload, creation.uid) }
        case .serverDeleted(let uid, _, _, _), .serverLost(let uid): servers[uid] = nil
        case .lastApplied(let uid, let index): servers[uid]?.lastApplied = index
        case .snapshotFloor(let uid, let index, let term): servers[uid]?.raiseFloor(to: index, term: term)
        }
        return nil
    }

    private mutating func apply(
        _ record: EntriesRecord, runs: [(first: LogIndex, term: Term)],
        configurations: [(index: LogIndex, configuration: ClusterConfiguration)]
    ) -> Inconsistency? {
        guard nodeState.isLive(record.uid) else {
            return nodeState.isLost(record.uid) ? nil : report(.unknownServer, record.uid)
        }
        let first = filter.firstIndex(toLoad: record)
        guard
            servers[record.uid]?.append(record, runs: runs, configurations: configurations, loadingFrom: first) ?? false
        else {
            return report(.gap, record.uid, record.first...record.last)
        }
        if let missing = servers[record.uid]?.missing { gap = (record.uid, missing) }
        nodeState.apply(.entries(record))
        contents.add(record)
        return nil
    }

    /// Returns whether a record may be applied: either its member exists and is not `lost`, or the record itself
    /// creates or deletes the member or marks it as `lost`. Checkpoints repeat `serverLost` and `serverDeleted` records
    /// even if the log has no record of the member's creation.
    private func isKnown(_ record: WALRecord, _ uid: ServerUID) -> Bool {
        switch record {
        // Accept a creation even after a deletion of the same UID. Such a record was written after the tombstone had
        // been dropped, so the UID is in use again.
        case .serverCreated, .serverDeleted, .serverLost: true
        default: nodeState.isLive(uid)
        }
    }

    private mutating func report(
        _ kind: Corruption.Kind, _ uid: ServerUID, _ entries: ClosedRange<LogIndex>? = nil
    ) -> Inconsistency? {
        corrupted.insert(uid).inserted ? Inconsistency(kind: kind, server: uid, entries: entries) : nil
    }
}

/// Describes how a write-ahead log record contradicts earlier records.
struct Inconsistency {
    var kind: Corruption.Kind
    var server: ServerUID?
    /// The affected entries.
    var entries: ClosedRange<LogIndex>?
}

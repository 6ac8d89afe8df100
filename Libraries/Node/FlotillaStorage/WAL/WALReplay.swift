import FlotillaWire

/// Rebuilds the state of a node by applying the records of its log in their order.
struct WALReplay {
    private(set) var nodeState = WALNodeState()
    private var servers: [ServerUID: RecoveredServer] = [:]
    /// The damaged servers. Damage that only follows from the first is not reported again.
    private var damaged: Set<ServerUID> = []
    /// The records counted since a checkpoint began; `nil` outside of one.
    private var checkpoint: (records: UInt32, checksum: UInt32)?
    /// What each server has in snapshots and segments.
    private let bases: [ServerUID: RecoveredBase]

    private var filter: EntryFilter

    init(bases: [ServerUID: RecoveredBase] = [:], filter: EntryFilter = .all) {
        self.bases = bases
        self.filter = filter
    }

    /// The oldest file that is needed, by the newest record that says so; 0 before the first one.
    private(set) var oldestSequence: UInt64 = 0
    /// Whether the checkpoint of the current file is complete.
    private(set) var hasCheckpoint = false

    /// The servers in the order of their creation.
    var sortedServers: [RecoveredServer] {
        nodeState.liveServers.compactMap { uid in
            var server = servers[uid]
            server?.finish()
            server?.knownEnd = nodeState.end(of: uid)
            return server
        }
    }

    /// The servers with entries in the current file.
    private(set) var contents = WALFileTally()

    mutating func beginFile() {
        contents.removeAll()
        checkpoint = nil
        hasCheckpoint = false
    }

    /// The gap before the entries that were applied last.
    private var gap: (server: ServerUID, entries: ClosedRange<LogIndex>)?

    /// Returns and clears the gap before the most recently applied entries, if there is a gap.
    mutating func consumeGap() -> (server: ServerUID, entries: ClosedRange<LogIndex>)? {
        defer { gap = nil }
        return gap
    }

    /// Marks a server as damaged.
    mutating func markDamaged(_ uid: ServerUID) { damaged.insert(uid) }

    /// Whether a server is damaged.
    func isDamaged(_ uid: ServerUID) -> Bool { damaged.contains(uid) }

    /// Applies a record.
    ///
    /// - Returns: what is wrong, if the record contradicts those before it.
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

    /// Whether a record may be applied: its server was created, or the record itself creates, loses or deletes one.
    /// Checkpoints repeat losses and deletions even if the log has no record of the creation.
    private func isKnown(_ record: WALRecord, _ uid: ServerUID) -> Bool {
        switch record {
        // A creation after a deletion was written when the deletion had been forgotten, so the UID is in use again.
        case .serverCreated, .serverDeleted, .serverLost: true
        default: nodeState.isLive(uid)
        }
    }

    private mutating func report(
        _ kind: Damage.Kind, _ uid: ServerUID, _ entries: ClosedRange<LogIndex>? = nil
    ) -> Inconsistency? {
        damaged.insert(uid).inserted ? Inconsistency(kind: kind, server: uid, entries: entries) : nil
    }
}

/// How a record contradicts those before it.
struct Inconsistency {
    var kind: Damage.Kind
    var server: ServerUID?
    /// The affected entries.
    var entries: ClosedRange<LogIndex>?
}

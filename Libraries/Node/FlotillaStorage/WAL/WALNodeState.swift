import FlotillaWire

/// The current state that is stored only in the write-ahead log: the members, their terms and votes, the `lost` and
/// deleted members, and the peers. Each new log file begins with a copy of this state, called a checkpoint, so that
/// older files can be deleted once their entries are stored elsewhere.
struct WALNodeState: Sendable {
    /// The immutable properties of a member. This is a class, so that each element of the `servers` table stays small.
    private final class Origin: Sendable {
        let creation: ServerCreation
        /// The member's position in the order of creation. Members are written in this order at the start of each log
        /// file.
        let order: UInt64
        /// The size of the member's `serverCreated` record in bytes.
        let bytes: Int

        init(_ creation: ServerCreation, order: UInt64, bytes: Int) {
            self.creation = creation
            self.order = order
            self.bytes = bytes
        }
    }

    private struct Server: Sendable {
        let origin: Origin
        var hardState: HardState?
        var truncatedFrom: LogIndex?
        var floor: (index: LogIndex, term: Term)?
        var lastApplied: LogIndex?
        /// The index and term of the last entry in the member's Raft log.
        var end = (index: LogIndex.zero, term: Term.zero)

        /// Updates the end of the member's Raft log after a record of entries.
        mutating func extend(_ record: EntriesRecord) {
            // Move the end of the Raft log only if the record has a later last index or a later term. Entries with a
            // later term replace the rest of the log, whereas existing entries that are copied to a newer file don't
            // change its end.
            if record.last > end.index || record.lastTerm > end.term { end = (record.last, record.lastTerm) }
            // Stop repeating the member's last truncation at the start of each new log file if the new entries begin at
            // or before the truncation point. Replaying these entries replaces the rest of the Raft log anyway.
            if let from = truncatedFrom, record.first <= from { truncatedFrom = nil }
        }
    }

    private var servers = ServerMap<Server>()
    private var lost: Set<ServerUID> = []
    private var tombstones: [ServerUID: Tombstone] = [:]
    private var peers: [NodeID: KnownPeer] = [:]
    private var nextOrder: UInt64 = 0
    private var creationBytes = 0
    private var peerBytes = 0

    /// An upper bound on the size of the checkpoint's records, in bytes.
    var byteCount: Int {
        creationBytes + peerBytes + servers.count * Self.serverBytes + lost.count * Self.lostBytes
            + tombstones.count * Self.tombstoneBytes
    }

    /// The maximum size of a member's checkpoint records, excluding its `serverCreated` record.
    private static let serverBytes =
        [
            WALRecord.hardState(.none, HardState(term: .zero, vote: ServerUID(high: 1, low: 1))),
            .snapshotFloor(.none, .zero, .zero), .truncated(.none, from: .zero), .lastApplied(.none, .zero),
            .logEnd(.none, .zero, .zero),
        ].reduce(0) { $0 + $1.byteCount }
    private static let lostBytes = WALRecord.serverLost(.none).byteCount
    private static let tombstoneBytes = WALRecord.serverDeleted(.none, .none, index: .zero, term: .zero).byteCount

    /// Returns whether the write-ahead log accepts records of a member: the member has been created, and is neither
    /// `lost` nor deleted.
    @inline(__always)
    func isLive(_ uid: ServerUID) -> Bool { servers.contains(uid) && (lost.isEmpty || !lost.contains(uid)) }

    /// Prefetches the state of a member into the CPU cache, without waiting for the load.
    @inline(__always)
    func prefetch(_ uid: ServerUID) { servers.prefetch(uid) }

    /// Returns whether the member has been recorded as `lost`, which means that its files are unusable.
    func isLost(_ uid: ServerUID) -> Bool { lost.contains(uid) }

    /// The members in the `lost` state, in ascending order of their UIDs.
    var sortedLost: [ServerUID] { lost.sorted() }

    /// Returns the parameters with which a member was created, or `nil` if the member is deleted or unknown.
    func creation(of uid: ServerUID) -> ServerCreation? { servers[uid]?.origin.creation }

    /// Whether a member was deleted.
    func isDeleted(_ uid: ServerUID) -> Bool { tombstones[uid] != nil }

    /// All tombstones, in ascending order of their UIDs.
    var sortedTombstones: [Tombstone] { tombstones.values.sorted { $0.uid < $1.uid } }

    /// All peers, in ascending order of their NodeIDs.
    var sortedPeers: [KnownPeer] { peers.values.sorted { $0.nodeID < $1.nodeID } }

    /// The members that are neither `lost` nor deleted, in the order of their creation.
    var liveServers: [ServerUID] { sortedServers.map(\.origin.creation.uid).filter { !lost.contains($0) } }

    /// Applies a record. The caller must drop the records of members that are `lost` or deleted.
    mutating func apply(_ record: WALRecord) {
        switch record {
        case .entries(let record): extend(by: record)
        case .hardState(let uid, let state): servers[uid]?.hardState = state
        case .truncated(let uid, let from): truncate(uid, from: from)
        case .serverCreated(let creation): create(creation)
        case .serverDeleted(let uid, let clusterID, let index, let term):
            creationBytes -= servers[uid]?.origin.bytes ?? 0
            servers[uid] = nil
            lost.remove(uid)
            tombstones[uid] = Tombstone(uid: uid, clusterID: clusterID, index: index, term: term)
        case .lastApplied(let uid, let index): servers.update(uid) { $0.lastApplied = index }
        case .logEnd(let uid, let index, let term): servers[uid]?.end = (index, term)
        case .snapshotFloor(let uid, let index, let term):
            servers[uid]?.floor = (index, term)
            // If the Raft log was truncated and no entries have followed, the log now continues after the snapshot, so
            // move the truncation point there.
            if let from = servers[uid]?.truncatedFrom, from <= index { servers[uid]?.truncatedFrom = index.next }
        case .peer(let peer):
            // Ignore a peer record whose incarnation (startup count) is lower than the recorded incarnation of that
            // node. Accept the record if the recorded incarnation exceeds `Limits.position`, because that invalid value
            // would otherwise block all updates permanently.
            if let known = peers[peer.nodeID], known.incarnation > peer.incarnation,
                known.incarnation.rawValue <= Limits.position
            {
                return
            }
            peerBytes += WALRecord.peer(peer).byteCount
            if let known = peers.updateValue(peer, forKey: peer.nodeID) { peerBytes -= WALRecord.peer(known).byteCount }
        case .serverLost(let uid): if !isDeleted(uid) { lost.insert(uid) }
        case .filesReleased: break
        }
    }

    /// Applies a record of entries.
    mutating func extend(by record: EntriesRecord) { servers.update(record.uid) { $0.extend(record) } }

    /// Removes the tombstones of these members, so that new checkpoints no longer repeat them. This is safe because a
    /// member's older records are released no later than its deletion record, so recovery never finds those records
    /// without the deletion.
    mutating func forgetDeletions(_ servers: some Sequence<ServerUID>) {
        for server in servers { tombstones[server] = nil }
    }

    /// Returns the records of the checkpoint with which a new log file begins. The order of the records depends only on
    /// the state.
    func records() -> [WALRecord] {
        var records: [WALRecord] = []
        for server in sortedServers {
            let uid = server.origin.creation.uid
            records.append(.serverCreated(server.origin.creation))
            guard !lost.contains(uid) else { continue }
            if let state = server.hardState { records.append(.hardState(uid, state)) }
            if let floor = server.floor { records.append(.snapshotFloor(uid, floor.index, floor.term)) }
            if let from = server.truncatedFrom { records.append(.truncated(uid, from: from)) }
            if let index = server.lastApplied { records.append(.lastApplied(uid, index)) }
            if server.end.index > .zero { records.append(.logEnd(uid, server.end.index, server.end.term)) }
        }
        for uid in sortedLost { records.append(.serverLost(uid)) }
        for tombstone in sortedTombstones {
            records.append(
                .serverDeleted(
                    tombstone.uid, tombstone.clusterID, index: tombstone.index, term: tombstone.term))
        }
        for peer in sortedPeers { records.append(.peer(peer)) }
        return records
    }

    private var sortedServers: [Server] { servers.values.sorted { $0.origin.order < $1.origin.order } }

    private mutating func create(_ creation: ServerCreation) {
        // Ignore a repeated creation, because each checkpoint repeats the members that are already known.
        guard servers[creation.uid] == nil else { return }
        tombstones[creation.uid] = nil
        let bytes = WALRecord.serverCreated(creation).byteCount
        servers[creation.uid] = Server(origin: Origin(creation, order: nextOrder, bytes: bytes))
        creationBytes += bytes
        nextOrder += 1
    }

    private mutating func truncate(_ uid: ServerUID, from: LogIndex) {
        guard let server = servers[uid] else { return }
        servers[uid]?.end.index = min(server.end.index, from.previous)
        servers[uid]?.truncatedFrom = min(server.truncatedFrom ?? from, from)
    }

    /// Returns the index that the member's Raft log is known to have reached: the higher of its last entry and its last
    /// applied entry.
    func end(of uid: ServerUID) -> LogIndex {
        max(servers[uid]?.end.index ?? .zero, servers[uid]?.lastApplied ?? .zero)
    }
}

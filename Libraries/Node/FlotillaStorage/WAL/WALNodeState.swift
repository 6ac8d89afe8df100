import FlotillaWire

/// The latest state that only the write-ahead log holds: servers, terms and votes, lost and deleted servers, and peers.
/// Each new file repeats it in a checkpoint, so that older files can be deleted once their entries are stored
/// elsewhere.
struct WALNodeState: Sendable {
    /// What never changes about a server. A class, so that the table of servers stays small.
    private final class Origin: Sendable {
        let creation: ServerCreation
        /// The position of the server in the order of creation, which is also the order in a checkpoint.
        let order: UInt64
        /// The size of its `serverCreated` record in bytes.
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
        /// The last entry of its log.
        var end = (index: LogIndex.zero, term: Term.zero)

        /// Updates the end of the log for new entries.
        mutating func extend(_ record: EntriesRecord) {
            // Entries of a later term replace the rest of the log. Entries that are written again change nothing.
            if record.last > end.index || record.lastTerm > end.term { end = (record.last, record.lastTerm) }
            // Entries that begin at or before the truncation replace the rest of the log themselves, so the truncation
            // need not be repeated.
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

    /// The maximum size of the checkpoint's records in bytes.
    var byteCount: Int {
        creationBytes + peerBytes + servers.count * Self.serverBytes + lost.count * Self.lostBytes
            + tombstones.count * Self.tombstoneBytes
    }

    /// The size of all other records of a server.
    private static let serverBytes =
        [
            WALRecord.hardState(.none, HardState(term: .zero, vote: ServerUID(high: 1, low: 1))),
            .snapshotFloor(.none, .zero, .zero), .truncated(.none, from: .zero), .lastApplied(.none, .zero),
            .logEnd(.none, .zero, .zero),
        ].reduce(0) { $0 + $1.byteCount }
    private static let lostBytes = WALRecord.serverLost(.none).byteCount
    private static let tombstoneBytes = WALRecord.serverDeleted(.none, .none, index: .zero, term: .zero).byteCount

    /// Whether the log accepts records of a server: it was created, and is neither lost nor deleted.
    @inline(__always)
    func isLive(_ uid: ServerUID) -> Bool { servers.contains(uid) && (lost.isEmpty || !lost.contains(uid)) }

    /// Fetches the state of a server into the processor's cache, without waiting for it.
    @inline(__always)
    func prefetch(_ uid: ServerUID) { servers.prefetch(uid) }

    /// Whether a server is lost.
    func isLost(_ uid: ServerUID) -> Bool { lost.contains(uid) }

    /// The lost servers, in ascending order of their UIDs.
    var sortedLost: [ServerUID] { lost.sorted() }

    /// The creation of a server; `nil` if it is deleted or unknown.
    func creation(of uid: ServerUID) -> ServerCreation? { servers[uid]?.origin.creation }

    /// Whether a server was deleted.
    func isDeleted(_ uid: ServerUID) -> Bool { tombstones[uid] != nil }

    /// All tombstones, in ascending order of their UIDs.
    var sortedTombstones: [Tombstone] { tombstones.values.sorted { $0.uid < $1.uid } }

    /// All peers, in ascending order of their NodeIDs.
    var sortedPeers: [KnownPeer] { peers.values.sorted { $0.nodeID < $1.nodeID } }

    /// The live servers in the order of their creation.
    var liveServers: [ServerUID] { sortedServers.map(\.origin.creation.uid).filter { !lost.contains($0) } }

    /// Applies a record. The caller must drop records of servers that are lost or deleted.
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
            // If the log was truncated and nothing has followed, it now continues behind the snapshot.
            if let from = servers[uid]?.truncatedFrom, from <= index { servers[uid]?.truncatedFrom = index.next }
        case .peer(let peer):
            // An incarnation above the limit is invalid, and must not hide the real one for ever.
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

    /// Stops repeating the deletion of these servers. Older records of a server are released no later than the record
    /// of its deletion, so recovery does not find them without it.
    mutating func forgetDeletions(_ servers: some Sequence<ServerUID>) {
        for server in servers { tombstones[server] = nil }
    }

    /// The records of a checkpoint. Their order depends only on the state.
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
        // A checkpoint repeats servers that are known already.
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

    /// The index that a server's log reaches at least.
    func end(of uid: ServerUID) -> LogIndex {
        max(servers[uid]?.end.index ?? .zero, servers[uid]?.lastApplied ?? .zero)
    }
}

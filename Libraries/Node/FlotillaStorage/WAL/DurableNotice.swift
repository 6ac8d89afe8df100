import FlotillaWire

/// Reports what became durable in the write-ahead log.
package enum DurableNotice: Sendable, Equatable {
    /// A member's entries are durable up to and including the given index and term. `epoch` is the member's truncation
    /// count when the entries were appended. A member that has truncated its Raft log since then must ignore the
    /// notice.
    case entries(ServerUID, epoch: LogEpoch, through: LogIndex, term: Term)
    /// A term and vote are durable.
    case hardState(ServerUID, HardState)
    /// The record of a member's creation is durable.
    case serverCreated(ServerUID)
    /// The record of a member's deletion is durable.
    case serverDeleted(ServerUID)
    /// The `WALRecord.peer` record for another node is durable.
    case peer(NodeID)
    /// A `WALRecord.snapshotFloor` record is durable, which states that a snapshot covers the member's entries up to
    /// this index.
    case snapshotFloor(ServerUID, LogIndex)
    /// A write-ahead log file is full, and all records in the file are durable.
    case fileClosed(WALFileContents)
}

/// Collects the durability notices for one batch. If a notice supersedes an earlier notice, the new notice replaces the
/// earlier notice in its position.
///
/// All records of a batch become durable together, and each member's records are in order. The notice for a member's
/// last entries therefore supersedes the notices for its earlier entries. This also holds across a truncation, because
/// the entries of the newer epoch begin at or before the index at which the Raft log was truncated.
struct NoticeCollector {
    private enum Topic: Hashable {
        case hardState(ServerUID)
        case created(ServerUID)
        case deleted(ServerUID)
        case peer(NodeID)
        case floor(ServerUID)
    }

    private(set) var notices: [DurableNotice] = []
    private var places: [Topic: Int] = [:]
    /// The position in `notices` of each member's notice about entries. Most notices are about entries, and this map's
    /// key is much cheaper to hash than `Topic`.
    private var placesOfEntries = ServerMap<Int>()

    mutating func add(_ record: WALRecord) {
        switch record {
        case .entries(let record):
            add(record)
        case .hardState(let uid, let state): put(.hardState(uid), .hardState(uid, state))
        case .serverCreated(let creation): put(.created(creation.uid), .serverCreated(creation.uid))
        case .serverDeleted(let uid, _, _, _): put(.deleted(uid), .serverDeleted(uid))
        case .peer(let peer): put(.peer(peer.nodeID), .peer(peer.nodeID))
        case .snapshotFloor(let uid, let index, _): put(.floor(uid), .snapshotFloor(uid, index))
        case .truncated, .lastApplied, .filesReleased, .serverLost, .logEnd: break
        }
    }

    mutating func drain() -> [DurableNotice] {
        defer {
            let count = notices.count
            notices = []
            notices.reserveCapacity(count)
            if !places.isEmpty { places.removeAll(keepingCapacity: true) }
            if placesOfEntries.count > 0 { placesOfEntries.removeAll() }
        }
        return notices
    }

    mutating func add(_ record: EntriesRecord) {
        let notice = DurableNotice.entries(
            record.uid, epoch: record.epoch, through: record.last, term: record.lastTerm)
        if let place = placesOfEntries.add(notices.count, ifNew: record.uid) {
            notices[place] = notice
        } else {
            notices.append(notice)
        }
    }

    private mutating func put(_ topic: Topic, _ notice: DurableNotice) {
        if let place = places[topic] {
            notices[place] = notice
        } else {
            places[topic] = notices.count
            notices.append(notice)
        }
    }
}

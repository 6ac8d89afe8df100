import FlotillaWire

/// Reports what became durable in the write-ahead log.
public enum DurableNotice: Sendable, Equatable {
    /// Entries are durable up to and including an index, whose term is given. The epoch is the one that the entries
    /// were appended with. A server that has truncated its log since then must ignore the notice.
    case entries(ServerUID, epoch: LogEpoch, through: LogIndex, term: Term)
    /// A term and vote are durable.
    case hardState(ServerUID, HardState)
    /// A server's creation is durable.
    case serverCreated(ServerUID)
    /// A server's deletion is durable.
    case serverDeleted(ServerUID)
    /// The record of another node is durable.
    case peer(NodeID)
    /// The record is durable that a snapshot covers everything up to an index.
    case snapshotFloor(ServerUID, LogIndex)
    /// A file is full, and everything in it is durable.
    case fileClosed(WALFileContents)
}

/// Collects the notices of one batch. If several cover one another, it keeps only the last, at the place of the first.
///
/// All records of a batch become durable together, and the records of one server are in order. So the last entries of a
/// server cover the earlier ones, even across epochs: entries of a newer epoch begin at or before the index where the
/// log was truncated.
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
    /// The same for entries, which most notices are about. This key is much cheaper to hash.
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

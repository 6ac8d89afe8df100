import FlotillaKernel
import FlotillaStorage
import FlotillaWire

/// Checks that a member with corrupted data keeps voting until its removal is committed, provided that it can read its
/// term, its vote and the end of its log.
struct CorruptedServers {
    /// The members that have reported corruption since their nodes last started, by host number.
    private var corrupted: [Int: Set<ServerUID>] = [:]

    /// Records that a member has reported corruption and needs to be replaced.
    mutating func add(_ server: ServerUID, on host: Int) { corrupted[host, default: []].insert(server) }

    /// Returns whether a member has reported corruption and needs to be replaced.
    func contains(_ server: ServerUID, on host: Int) -> Bool { corrupted[host]?.contains(server) ?? false }

    /// Discards a host's corruption reports when its process exits. The next process may find that a member is
    /// completely unreadable.
    mutating func forget(_ host: Int) { corrupted[host] = nil }

    /// Checks that a write-ahead log record does not delete a corrupted member whose removal is not yet committed.
    func check(_ record: WALRecord, on host: Int, _ departures: Departures) throws(Violation) {
        guard case .serverDeleted(let uid, let cluster, index: .zero, term: Tombstone.serverOnly) = record,
            contains(uid, on: host), departures.mustStay(uid, in: cluster)
        else { return }
        throw Violation(
            .corruptedVoter, "n\(host + 1) deletes the damaged server \(uid) before its removal is committed")
    }

    /// Checks a member that recovery has marked as `lost`. Corruption in the part of a snapshot that follows the
    /// metadata does not justify that state, because the member could still vote.
    static func check(_ server: LostServer, on host: Int) throws(Violation) {
        guard let corruption = server.corruption, [.snapshotBlock, .snapshotEnd].contains(corruption.kind),
            !corruption.isRefusal
        else {
            return
        }
        throw Violation(.corruptedVoter, "n\(host + 1) gives up server \(server.uid), which could vote: \(corruption)")
    }
}

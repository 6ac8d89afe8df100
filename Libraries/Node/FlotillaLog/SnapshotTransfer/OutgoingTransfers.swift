import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// A member's outgoing snapshot transfers, keyed by the receiving member.
package struct OutgoingTransfers {
    private var transfers: [ServerUID: OutgoingTransfer] = [:]
    /// Whether entries or files may have been kept for transfers, and must be released after the last transfer.
    private(set) var needsRelease = false

    package var isEmpty: Bool { transfers.isEmpty }

    var keepsFiles: Bool { needsRelease || !isEmpty }

    package internal(set) subscript(member: ServerUID) -> OutgoingTransfer? {
        get { transfers[member] }
        set { transfers[member] = newValue }
    }

    /// The receiving members, sorted so that simulations are reproducible.
    package var members: [ServerUID] { transfers.keys.sorted() }

    func members(where condition: (OutgoingTransfer) -> Bool) -> [ServerUID] {
        transfers.compactMap { condition($0.value) ? $0.key : nil }.sorted()
    }

    var membersWithoutOffer: [ServerUID] { members { $0.file == nil || $0.awaitsFlush } }

    var files: [SnapshotFile] { transfers.values.compactMap(\.file) }

    func pinnedFiles(at now: Instant) -> [(member: ServerUID, file: SnapshotFile)] {
        members.compactMap { member in transfers[member]?.pinnedFile(at: now).map { (member, $0) } }
    }

    /// Makes the next offer to a member use the newest snapshot.
    mutating func restart(_ member: ServerUID, at now: Instant) { transfers[member] = OutgoingTransfer(at: now) }

    mutating func removeAll() { transfers = [:] }

    mutating func filesWereKept() { needsRelease = true }

    mutating func filesWereReleased() { needsRelease = false }
}

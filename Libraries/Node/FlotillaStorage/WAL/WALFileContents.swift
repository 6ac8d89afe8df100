import FlotillaWire
import NIOCore

/// The members that have entries in a full write-ahead log file. The file can be released for reuse or deletion when
/// all of these entries are in segments, covered by snapshots, or rewritten to a later file.
package struct WALFileContents: Equatable, Sendable {
    /// A summary of one member's entries in the file.
    package struct Share: Equatable, Sendable {
        package var server: ServerUID
        /// The highest index of the member's entries in the file, excluding entries that a later record in the same
        /// file truncates.
        package var last: LogIndex
        /// The total size of the member's entries in the file, in bytes.
        package var bytes: Int

        package init(server: ServerUID, last: LogIndex, bytes: Int) {
            self.server = server
            self.last = last
            self.bytes = bytes
        }
    }

    /// The file's sequence number.
    package var sequence: UInt64
    /// One summary for each member that has entries in the file, in ascending order of UID.
    package var shares: [Share]

    /// Creates the summary of the file with this sequence number.
    package init(sequence: UInt64, shares: [Share]) {
        self.sequence = sequence
        self.shares = shares
    }

    init(sequence: UInt64, _ tally: WALFileTally) {
        self.init(sequence: sequence, shares: tally.shares.values.sorted { $0.server < $1.server })
    }
}

/// Counts the entries that were written to the current file, by member.
struct WALFileTally {
    private(set) var shares = ServerMap<WALFileContents.Share>()

    mutating func add(_ record: EntriesRecord) {
        let (last, bytes) = (record.last, record.bytes.readableBytes)
        let isKnown = shares.update(record.uid) { ($0.last, $0.bytes) = (max(last, $0.last), $0.bytes + bytes) }
        if !isKnown { shares[record.uid] = .init(server: record.uid, last: last, bytes: bytes) }
    }

    /// Excludes truncated entries from the member's last index. Otherwise the node could not release the file until the
    /// replacement entries were flushed, and those entries may themselves be waiting for a new file.
    mutating func truncate(_ server: ServerUID, from index: LogIndex) {
        guard let last = shares[server]?.last, last >= index else { return }
        shares[server]?.last = index.previous
    }

    mutating func removeAll() { shares.removeAll() }
}

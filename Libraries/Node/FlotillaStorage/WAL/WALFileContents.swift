import FlotillaWire
import NIOCore

/// The servers with entries in a full log file. The file can be released when all these entries are in segments,
/// covered by snapshots or written again to a later file.
public struct WALFileContents: Equatable, Sendable {
    /// A server with entries in the file.
    public struct Share: Equatable, Sendable {
        public var server: ServerUID
        /// The highest index of its entries in the file. Entries that a later record in the file truncates do not count.
        public var last: LogIndex
        /// The size of its entries in the file, in bytes.
        public var bytes: Int

        public init(server: ServerUID, last: LogIndex, bytes: Int) {
            self.server = server
            self.last = last
            self.bytes = bytes
        }
    }

    /// The file's sequence number.
    public var sequence: UInt64
    /// The servers, in ascending order of their UIDs.
    public var shares: [Share]

    /// The contents of the file with a sequence number.
    public init(sequence: UInt64, shares: [Share]) {
        self.sequence = sequence
        self.shares = shares
    }

    init(sequence: UInt64, _ tally: WALFileTally) {
        self.init(sequence: sequence, shares: tally.shares.values.sorted { $0.server < $1.server })
    }
}

/// Counts the entries that were written to the current file, by server.
struct WALFileTally {
    private(set) var shares = ServerMap<WALFileContents.Share>()

    mutating func add(_ record: EntriesRecord) {
        let (last, bytes) = (record.last, record.bytes.readableBytes)
        let isKnown = shares.update(record.uid) { ($0.last, $0.bytes) = (max(last, $0.last), $0.bytes + bytes) }
        if !isKnown { shares[record.uid] = .init(server: record.uid, last: last, bytes: bytes) }
    }

    /// Stops counting truncated entries. Otherwise the kernel would keep the file until their replacements are flushed, and
    /// those may wait for a new file.
    mutating func truncate(_ server: ServerUID, from index: LogIndex) {
        guard let last = shares[server]?.last, last >= index else { return }
        shares[server]?.last = index.previous
    }

    mutating func removeAll() { shares.removeAll() }
}

import NIOCore

/// Asks another member of the cluster for committed entries that the sender can't read from its disk any more. Any
/// member may answer, not only the leader: a committed entry is the same everywhere (Raft's state machine safety,
/// section 5.4.3).
package struct EntriesRequest: Equatable, Sendable {
    /// The maximum number of indexes in a request.
    package static let maxCount = 1_024

    package var address: ConsensusAddress
    /// The indexes of the entries, ascending.
    package var indexes: [LogIndex]

    package init(address: ConsensusAddress, indexes: [LogIndex]) {
        self.address = address
        self.indexes = indexes
    }
}

/// The response to an `EntriesRequest`.
package struct EntriesReply: Equatable, Sendable {
    package var address: ConsensusAddress
    /// The first index of the request.
    package var first: LogIndex
    /// A prefix of the requested entries, encoded with their checksums and concatenated. The buffer is empty if the
    /// sender does not have the first requested entry.
    package var entries: ByteBuffer

    package init(address: ConsensusAddress, first: LogIndex, entries: ByteBuffer) {
        self.address = address
        self.first = first
        self.entries = entries
    }
}

extension EntriesRequest: WireCodable {
    package func encode(into buffer: inout ByteBuffer) {
        address.encode(into: &buffer)
        buffer.writeList(indexes) { $0.writeLittle($1.rawValue) }
    }

    package init(from reader: inout WireReader) throws(WireError) {
        address = try ConsensusAddress(from: &reader)
        indexes = try reader.list(limit: Self.maxCount) { (reader) throws(WireError) in
            try reader.index()
        }
        guard !indexes.isEmpty, zip(indexes, indexes.dropFirst()).allSatisfy({ $0 < $1 }) else {
            throw WireError(.malformed, "a request for entries whose indexes do not ascend")
        }
    }
}

extension EntriesReply: WireCodable {
    package func encode(into buffer: inout ByteBuffer) {
        address.encode(into: &buffer)
        buffer.writeLittle(first.rawValue)
        buffer.writeBlock(entries)
    }

    package init(from reader: inout WireReader) throws(WireError) {
        self.init(
            address: try ConsensusAddress(from: &reader), first: try reader.index(),
            entries: try reader.block(limit: Limits.frameBytes))
    }
}

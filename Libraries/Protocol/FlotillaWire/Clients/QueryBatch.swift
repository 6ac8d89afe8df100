import NIOCore

/// The consistency level of a query, which determines whether the answer can be stale.
public enum QueryConsistency: UInt8, Sendable, CaseIterable {
    /// The answer is linearizable: it reflects every command that was acknowledged before the query was sent.
    case consistent = 0
    /// A member that believes it is the leader answers from its current state.
    ///
    /// The answer can be stale if the member has not yet learned that another leader was elected.
    case leader = 1
    /// Any member answers from its current state, with no limit on staleness.
    case local = 2
}

/// Identifies a log entry that a member must apply before it responds to a query or another request.
public struct AppliedEntry: Equatable, Sendable {
    /// The entry's position in the Raft log.
    public var index: LogIndex
    /// The entry's term, or zero to accept an entry of any term.
    public var term: Term

    /// Creates a reference to the entry at `index`. By default, an entry of any term matches.
    public init(index: LogIndex, term: Term = .zero) {
        self.index = index
        self.term = term
    }
}

/// The body of a `queries` frame.
///
/// The header contains the member ID, the consistency level and the number of queries. Each query then has an 8-byte
/// correlation ID, a 4-byte length, and the state machine's query.
///
/// If the highest bit of the length is set, an 8-byte index and an 8-byte term precede the query. The member must apply
/// that entry before answering.
@_documentation(visibility: internal)
public enum QueryBatch {
    /// The length of the header: UID, consistency, reserved bytes, count.
    public static let headByteCount = 24
    /// The bit that is set in a query's length field if the query waits for a log entry.
    @usableFromInline static let waitFlag: UInt32 = 1 << 31

    /// Appends the header. `setCount` fills in the number of queries afterwards.
    public static func begin(target: ServerUID, consistency: QueryConsistency, into buffer: inout ByteBuffer) {
        buffer.writeIdentifier(target)
        buffer.writeLittle(UInt32(consistency.rawValue))
        buffer.writeLittle(UInt32(0))
    }

    /// Appends one query, calling `write` to append the encoded query.
    ///
    /// - Parameter entry: an entry that the member must have applied before it answers.
    @inlinable
    public static func append(
        correlation: UInt64, after entry: AppliedEntry? = nil, into buffer: inout ByteBuffer,
        _ write: (inout ByteBuffer) -> Void
    ) {
        let start = buffer.writerIndex + 8
        buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: 12) { head in
            head.storeBytes(of: correlation.littleEndian, as: UInt64.self)
            head.storeBytes(of: 0, toByteOffset: 8, as: UInt32.self)
            return 12
        }
        if let entry { buffer.writeMultipleIntegers(entry.index.rawValue, entry.term.rawValue, endianness: .little) }
        let query = buffer.writerIndex
        write(&buffer)
        let length = UInt32(truncatingIfNeeded: buffer.writerIndex - query) | (entry == nil ? 0 : waitFlag)
        let offset = start - buffer.readerIndex
        buffer.withUnsafeMutableReadableBytes {
            $0.storeBytes(of: length.littleEndian, toByteOffset: offset, as: UInt32.self)
        }
    }

    /// Fills in the number of queries of the batch whose header is at `start`.
    public static func setCount(_ count: Int, from start: Int, in buffer: inout ByteBuffer) {
        buffer.setInteger(UInt32(count), at: start + 20, endianness: .little)
    }

    /// Reads the header and calls `item` for each query in order.
    public static func decode(
        _ body: ByteBuffer,
        _ item: (_ correlation: UInt64, _ query: ByteBuffer, _ after: AppliedEntry?) -> Void
    ) throws(WireError) -> (target: ServerUID, consistency: QueryConsistency) {
        var reader = WireReader(body)
        let target: ServerUID = try reader.identifier()
        let number: UInt32 = try reader.integer()
        guard number <= UInt32(UInt8.max), let consistency = QueryConsistency(rawValue: UInt8(number)) else {
            throw WireError(.malformed, "unknown consistency \(number)")
        }
        let count: UInt32 = try reader.integer()
        for _ in 0..<count {
            let (correlation, query, entry) = try readQuery(from: &reader)
            item(correlation, query, entry)
        }
        return (target, consistency)
    }

    @inline(__always)
    private static func readQuery(
        from reader: inout WireReader
    ) throws(WireError) -> (correlation: UInt64, query: ByteBuffer, after: AppliedEntry?) {
        let correlation: UInt64 = try reader.integer()
        let length: UInt32 = try reader.integer()
        let entry = length & waitFlag == 0 ? nil : AppliedEntry(index: try reader.index(), term: try reader.term())
        let count = Int(length & ~waitFlag)
        guard count <= Limits.commandBytesMax else {
            throw WireError(.limit, "a query of \(count) bytes, the limit is \(Limits.commandBytesMax)")
        }
        return (correlation, try reader.slice(count), entry)
    }

    /// Reads the queries of a frame one by one.
    package struct Cursor {
        private var reader: WireReader
        private var left: UInt32

        /// Creates a cursor for a frame body that `decode` has already read without an error.
        package init(verified body: ByteBuffer) {
            var items = body
            items.moveReaderIndex(forwardBy: headByteCount - 4)
            left = items.readInteger(endianness: .little) ?? 0
            reader = WireReader(items)
        }

        package var isEmpty: Bool { left == 0 }

        package mutating func next() -> (correlation: UInt64, query: ByteBuffer)? {
            guard left > 0 else { return nil }
            left -= 1
            // The frame was verified, so this does not throw.
            return (try? readQuery(from: &reader)).map { ($0.correlation, $0.query) }
        }

        /// Skips all remaining queries, and returns their correlation IDs.
        package mutating func drainCorrelations() -> [UInt64] { (0..<left).compactMap { _ in next()?.correlation } }
    }
}

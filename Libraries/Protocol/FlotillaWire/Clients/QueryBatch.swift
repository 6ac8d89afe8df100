import NIOCore

/// How fresh the answer to a query must be.
public enum QueryConsistency: UInt8, Sendable, CaseIterable {
    /// Linearizable: the answer reflects every command that was acknowledged before the query was sent.
    case consistent = 0
    /// From the state of a server that takes itself for the leader. Stale if another leader was elected and this one
    /// does not know yet.
    case leader = 1
    /// From the state of any member. It may be stale by any amount.
    case local = 2
}

/// A log entry that a server must have applied.
public struct AppliedEntry: Equatable, Sendable {
    public var index: LogIndex
    /// Its term; zero if any will do.
    public var term: Term

    /// An entry at a place.
    public init(index: LogIndex, term: Term = .zero) {
        self.index = index
        self.term = term
    }
}

/// The body of a `queries` frame: UID of the server, consistency, number of queries. Then for each query: 8 bytes
/// correlation, 4 bytes length and the query of the state machine.
///
/// If the highest bit of the length is set, 8 bytes index and 8 bytes term stand before the query: the server must
/// apply that entry first.
@_documentation(visibility: internal)
public enum QueryBatch {
    /// The length of the head: UID, consistency, reserved bytes, count.
    public static let headByteCount = 24
    /// The bit in the length of a query that waits for an entry.
    @usableFromInline static let waitFlag: UInt32 = 1 << 31

    /// Appends the head. `setCount` fills in the number of queries afterwards.
    public static func begin(target: ServerUID, consistency: QueryConsistency, into buffer: inout ByteBuffer) {
        buffer.writeIdentifier(target)
        buffer.writeLittle(UInt32(consistency.rawValue))
        buffer.writeLittle(UInt32(0))
    }

    /// Appends one query, whose bytes `write` appends.
    ///
    /// - Parameter entry: an entry that the server must have applied before it answers.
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

    /// Fills in the number of queries of the batch whose head is at `start`.
    public static func setCount(_ count: Int, from start: Int, in buffer: inout ByteBuffer) {
        buffer.setInteger(UInt32(count), at: start + 20, endianness: .little)
    }

    /// Reads the head and calls `item` for each query in order.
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

        /// - Parameter body: `decode` has read it without an error.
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

        /// Skips all remaining queries, and returns their correlations.
        package mutating func takeCorrelations() -> [UInt64] { (0..<left).compactMap { _ in next()?.correlation } }
    }
}

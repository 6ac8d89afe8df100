import NIOCore

/// The body of a `results` or `answers` frame.
///
/// The header contains the ID and term of the responding member, and the number of results. Each result then has an
/// 8-byte correlation ID, an 8-byte index, a 4-byte length, and the state machine's reply or answer.
///
/// For a command, the index is the command's log index. For a query, the index identifies the last command included in
/// the state that was read.
@usableFromInline
package enum ResultBatch {
    /// The length of the header: UID, term, count, reserved bytes.
    @usableFromInline package static let headByteCount = 32
    /// The length of the fields before each reply.
    @usableFromInline package static let itemByteCount = 20

    /// Appends the header. `setCount` fills in the number of results afterwards.
    package static func begin(server: ServerUID, term: Term, into buffer: inout ByteBuffer) {
        buffer.writeFields(limit: headByteCount) { fields in
            fields.write(server)
            fields.write(term.rawValue)
            fields.write(UInt64(0))
        }
    }

    /// Fills in the number of results of the batch whose header is at `start`.
    package static func setCount(_ count: Int, from start: Int, in buffer: inout ByteBuffer) {
        buffer.setInteger(UInt32(count), at: start + 24, endianness: .little)
    }

    /// Reads the header and calls `item` for each result in order.
    package static func decode(
        _ body: ByteBuffer, _ item: (_ correlation: UInt64, _ index: LogIndex, _ reply: ByteBuffer) -> Void
    ) throws(WireError) -> (server: ServerUID, term: Term) {
        let (server, term, count) = try head(of: body)
        try visit(body, count) { correlation, index, place in
            if let reply = body.getSlice(at: place.lowerBound, length: place.count) { item(correlation, index, reply) }
        }
        return (server, term)
    }

    /// Reads the header: the member that answers, its term, and how many results follow.
    package static func head(of body: ByteBuffer) throws(WireError) -> (server: ServerUID, term: Term, count: Int) {
        var reader = WireReader(body)
        let server: ServerUID = try reader.identifier()
        let term = try reader.term()
        let count: UInt32 = try reader.integer()
        _ = try reader.integer(as: UInt32.self)
        return (server, term, Int(count))
    }

    /// Iterates over the results that follow the header, without creating a slice for each result.
    ///
    /// - Parameters:
    ///   - count: the number of results, as read by `head(of:)`.
    ///   - item: called for each result in order, with the range of the reply in `body`.
    @inlinable
    package static func visit(
        _ body: ByteBuffer, _ count: Int,
        _ item: (_ correlation: UInt64, _ index: LogIndex, _ reply: Range<Int>) -> Void
    ) throws(WireError) {
        let start = body.readerIndex
        let failure = body.withUnsafeReadableBytes { bytes -> WireError? in
            var offset = headByteCount
            for _ in 0..<count {
                guard let base = bytes.baseAddress, bytes.count - offset >= itemByteCount else {
                    return WireError(.truncated, "\(count) results announced, fewer follow")
                }
                let correlation = UInt64(littleEndian: base.loadUnaligned(fromByteOffset: offset, as: UInt64.self))
                let index = UInt64(littleEndian: base.loadUnaligned(fromByteOffset: offset + 8, as: UInt64.self))
                let length = Int(
                    UInt32(littleEndian: base.loadUnaligned(fromByteOffset: offset + 16, as: UInt32.self)))
                offset += itemByteCount
                if let failure = refusal(of: length, at: index, left: bytes.count - offset) { return failure }
                item(correlation, LogIndex(index), start + offset..<start + offset + length)
                offset += length
            }
            return nil
        }
        if let failure { throw failure }
    }

    /// Returns an error if a result's length or index is invalid. `left` is the number of unread bytes in the frame.
    @inlinable
    static func refusal(of length: Int, at index: UInt64, left: Int) -> WireError? {
        // An answer can slightly exceed the maximum command size, because it repeats both the key and the value.
        if length > Limits.frameBytes {
            return WireError(.limit, "a result of \(length) bytes, the limit is \(Limits.frameBytes)")
        }
        if length > left { return WireError(.truncated, "a result of \(length) bytes is longer than its frame") }
        return index > Limits.position ? WireError(.limit, "index \(index), the limit is \(Limits.position)") : nil
    }
}

/// The body of a `rejections` frame: one error for several commands or queries. `FlotillaError.Code` tells whether a
/// command with this error may have been applied.
package struct Rejections: Equatable, Sendable, WireCodable {
    /// The member to which the commands or queries were addressed.
    package var server: ServerUID
    package var error: FlotillaError
    /// The correlation IDs of the rejected commands and queries.
    package var correlations: [UInt64]

    /// Creates a rejection of the given commands or queries.
    package init(server: ServerUID, error: FlotillaError, correlations: [UInt64]) {
        self.server = server
        self.error = error
        self.correlations = correlations
    }

    package func encode(into buffer: inout ByteBuffer) {
        buffer.writeIdentifier(server)
        error.encode(into: &buffer)
        buffer.writeList(correlations) { $0.writeLittle($1) }
    }

    package init(from reader: inout WireReader) throws(WireError) {
        let server: ServerUID = try reader.identifier()
        let error = try FlotillaError(from: &reader)
        self.init(
            server: server, error: error,
            correlations: try reader.list(limit: Limits.frameBytes / 8) { (reader) throws(WireError) -> UInt64 in
                try reader.integer()
            })
    }
}

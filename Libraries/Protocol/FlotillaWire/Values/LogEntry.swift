import NIOCore

/// An entry of a member's Raft log, as returned to clients.
@_documentation(visibility: internal)
public struct LogEntry: Equatable, Sendable, WireCodable {
    /// The entry's position in the Raft log.
    public var index: LogIndex
    /// The term of the leader that appended the entry.
    public var term: Term
    /// The time at which the leader appended the entry, in nanoseconds since 1970.
    public var time: UInt64
    /// The kind of entry, which determines the layout of the body.
    public var kind: EntryKind
    /// The entry's content. For a command, the body is a `CommandPrefix` followed by the encoded command.
    public var body: ByteBuffer

    /// Creates a log entry from its fields.
    public init(index: LogIndex, term: Term, time: UInt64, kind: EntryKind, body: ByteBuffer) {
        self.index = index
        self.term = term
        self.time = time
        self.kind = kind
        self.body = body
    }

    /// The encoded command as the state machine receives it, without its prefix.
    ///
    /// The value is `nil` if the entry is not a command, or if the prefix is invalid.
    public var command: ByteBuffer? {
        guard kind == .command, let length = body.withUnsafeReadableBytes({ CommandPrefix.length(in: $0) }) else {
            return nil
        }
        return body.getSlice(at: body.readerIndex + length, length: body.readableBytes - length)
    }

    public func encode(into buffer: inout ByteBuffer) {
        buffer.writeLittle(index.rawValue)
        buffer.writeLittle(term.rawValue)
        buffer.writeLittle(time)
        buffer.writeInteger(kind.rawValue)
        buffer.writeBlock(body)
    }

    public init(from reader: inout WireReader) throws(WireError) {
        let (index, term, time) = (try reader.index(), try reader.term(), try reader.integer(as: UInt64.self))
        let number: UInt8 = try reader.integer()
        guard let kind = EntryKind(rawValue: number) else {
            throw WireError(.malformed, "unknown kind \(number) of an entry")
        }
        self.init(
            index: index, term: term, time: time, kind: kind, body: try reader.block(limit: Limits.commandBytesMax))
    }
}

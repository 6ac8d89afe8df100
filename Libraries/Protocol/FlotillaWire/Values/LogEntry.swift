import NIOCore

/// An entry of a server's log, as clients can read it.
@_documentation(visibility: internal)
public struct LogEntry: Equatable, Sendable, WireCodable {
    public var index: LogIndex
    /// The term of the leader that appended it.
    public var term: Term
    /// The clock of that leader at that time, in nanoseconds since 1970.
    public var time: UInt64
    public var kind: EntryKind
    /// The content, which depends on the kind. For a command: its `CommandPrefix` and the state machine's bytes.
    public var body: ByteBuffer

    public init(index: LogIndex, term: Term, time: UInt64, kind: EntryKind, body: ByteBuffer) {
        self.index = index
        self.term = term
        self.time = time
        self.kind = kind
        self.body = body
    }

    /// A command without its prefix, as the state machine gets it; `nil` for other kinds of entry.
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

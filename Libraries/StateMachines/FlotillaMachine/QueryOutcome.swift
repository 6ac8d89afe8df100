import FlotillaWire
import NIOCore

/// The result of `StateMachine.lookUp`.
public enum QueryOutcome<Answer: Sendable>: Sendable {
    /// The answer.
    case answer(Answer)
    /// The answer needs the commands at these indexes, which may be in any order and repeated. `then` makes the answer
    /// from them.
    ///
    /// `then` is called once, on any thread; the machine may have applied more commands by then. It returns `nil` if a
    /// command is gone or is not the expected one. The query is then looked up again in the current state.
    case read([LogIndex], then: @Sendable (ReadEntries) -> Answer?)
}

/// Commands that were read from the log.
public struct ReadEntries: Sendable {
    /// The requested indexes, in the order of the request.
    public let indexes: [LogIndex]
    private let payloads: [ByteBuffer?]

    /// Commands in their machine's encoding, one for each index; `nil` for one that is gone.
    public init(of indexes: [LogIndex], payloads: [ByteBuffer?]) {
        precondition(indexes.count == payloads.count, "\(payloads.count) commands for \(indexes.count) indexes")
        self.indexes = indexes
        self.payloads = payloads
    }

    /// The commands in encoded entries, one for each index; `nil` for one that is gone. An entry that is no command, or
    /// has another index, counts as gone.
    ///
    /// - Parameter entries: header and body of each, already verified.
    public init(of indexes: [LogIndex], entries: [ByteBuffer?]) {
        precondition(indexes.count == entries.count, "\(entries.count) entries for \(indexes.count) indexes")
        self.indexes = indexes
        payloads = zip(indexes, entries).map { index, entry in entry.flatMap { Self.payload(of: $0, at: index) } }
    }

    /// The command at a position of `indexes`; `nil` if it is gone. Shares memory with what was read.
    public subscript(position: Int) -> ByteBuffer? { payloads[position] }

    /// The command with an index; `nil` if it is gone or was not requested. Searches all indexes, so use the subscript
    /// for many commands.
    public func payload(at index: LogIndex) -> ByteBuffer? {
        indexes.firstIndex(of: index).flatMap { payloads[$0] }
    }

    private static func payload(of entry: ByteBuffer, at index: LogIndex) -> ByteBuffer? {
        let found = entry.withUnsafeReadableBytes { bytes -> (start: Int, length: Int)? in
            guard bytes.count >= EntryHeader.byteCount, let base = bytes.baseAddress,
                let header = EntryHeader.loadTrusted(from: base), header.kind == .command, header.index == index,
                bytes.count >= header.entryLength
            else { return nil }
            let body = UnsafeRawBufferPointer(rebasing: bytes[EntryHeader.byteCount..<header.entryLength])
            return CommandPrefix.length(in: body).map { (EntryHeader.byteCount + $0, body.count - $0) }
        }
        return found.flatMap { entry.getSlice(at: entry.readerIndex + $0.start, length: $0.length) }
    }
}

/// A query that needs commands from the log, independent of the machine's types.
@_documentation(visibility: internal)
public struct PendingRead: Sendable {
    /// The indexes of the commands.
    public let indexes: [LogIndex]
    /// Appends the encoded answer to `buffer`.
    ///
    /// Returns whether it did. If not, the buffer is unchanged, and the query must be looked up again.
    public let finish: @Sendable (_ entries: ReadEntries, _ buffer: inout ByteBuffer) -> Bool

    /// A query with these parts.
    @inlinable
    public init(
        indexes: [LogIndex], finish: @escaping @Sendable (_ entries: ReadEntries, _ buffer: inout ByteBuffer) -> Bool
    ) {
        self.indexes = indexes
        self.finish = finish
    }
}

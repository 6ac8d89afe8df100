import FlotillaWire
import NIOCore

/// The result of `StateMachine.lookUp`.
public enum QueryOutcome<Answer: Sendable>: Sendable {
    /// The result of the query, computed from the state alone.
    case answer(Answer)
    /// The query needs the commands at these log indexes, which can be in any order and can repeat. `then` computes the
    /// result from the commands.
    ///
    /// `then` is called once, on any thread, possibly after the state machine has applied more commands. The closure
    /// must return `nil` if a command has been compacted or is not the expected command. The node then calls `lookUp`
    /// again on the current state.
    case read([LogIndex], then: @Sendable (ReadEntries) -> Answer?)
}

/// Commands that were read from the log.
public struct ReadEntries: Sendable {
    /// The requested indexes, in the order of the request.
    public let indexes: [LogIndex]
    private let payloads: [ByteBuffer?]

    /// Creates a value from encoded commands, one for each index. An element is `nil` if the command is no longer in
    /// the log.
    public init(of indexes: [LogIndex], payloads: [ByteBuffer?]) {
        precondition(indexes.count == payloads.count, "\(payloads.count) commands for \(indexes.count) indexes")
        self.indexes = indexes
        self.payloads = payloads
    }

    /// Extracts the commands from encoded log entries, one for each index. A command is `nil` if its entry is missing,
    /// is not a command or has a different index.
    ///
    /// - Parameter entries: The header and body of each entry, already verified.
    public init(of indexes: [LogIndex], entries: [ByteBuffer?]) {
        precondition(indexes.count == entries.count, "\(entries.count) entries for \(indexes.count) indexes")
        self.indexes = indexes
        payloads = zip(indexes, entries).map { index, entry in entry.flatMap { Self.payload(of: $0, at: index) } }
    }

    /// Returns the command for `indexes[position]`, or `nil` if the command is no longer in the log. The result shares
    /// storage with the buffer that was read.
    public subscript(position: Int) -> ByteBuffer? { payloads[position] }

    /// Returns the command at a log index, or `nil` if the command is no longer in the log or was not requested. This
    /// method searches linearly, so use the subscript to access many commands.
    public func payload(at index: LogIndex) -> ByteBuffer? {
        indexes.firstIndex(of: index).flatMap { payloads[$0] }
    }

    /// Returns the command in an encoded log entry, or `nil` if the entry is not a command or has a different index.
    package static func payload(of entry: ByteBuffer, at index: LogIndex) -> ByteBuffer? {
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

/// A type-erased query that must read commands from the log before it can produce its result.
@_documentation(visibility: internal)
public struct PendingRead: Sendable {
    /// The indexes of the commands.
    public let indexes: [LogIndex]
    /// Computes the query's result from `entries`, and appends the encoded result to `buffer`.
    ///
    /// Returns `false` if the entries cannot produce a result. The buffer is then unchanged, and the caller must run
    /// the query again.
    public let finish: @Sendable (_ entries: ReadEntries, _ buffer: inout ByteBuffer) -> Bool

    /// Creates a pending read of the commands at `indexes`.
    @inlinable
    public init(
        indexes: [LogIndex], finish: @escaping @Sendable (_ entries: ReadEntries, _ buffer: inout ByteBuffer) -> Bool
    ) {
        self.indexes = indexes
        self.finish = finish
    }
}

import FlotillaWire
import NIOCore

/// The replies to a batch of applied log entries, stored in one buffer.
///
/// If no client waits for the replies, only their checksum is kept, which members compare to detect divergence.
@_documentation(visibility: internal)
public struct Replies: Sendable {
    @usableFromInline var buffer = ByteBuffer()
    @usableFromInline var endings: [Int] = []

    /// The encoded replies, concatenated in log order.
    public var bytes: ByteBuffer { buffer }
    /// The end offset of each reply in `bytes`. Each reply starts at the end offset of the previous reply.
    public var ends: [Int] { endings }
    /// Returns the length in bytes of the reply at `position` in `ends`.
    @inlinable
    public func length(at position: Int) -> Int { endings[position] - (position == 0 ? 0 : endings[position - 1]) }
    /// The reason why a command has no reply from the state machine.
    public enum Refusal: Sendable, Equatable {
        /// The state machine cannot decode the command. No member has applied the command.
        case unreadable
        /// The command's session does not exist or has expired. No member has applied the command.
        case unknownSession
        /// The command was applied before, but its reply is no longer stored.
        case replyGone
    }

    /// The commands that have no reply from the state machine, with the reason. Each position is an index into `ends`,
    /// and the positions ascend.
    public private(set) var refused: [(position: Int, refusal: Refusal)] = []

    /// The retried commands that had already been applied, with the log index of the original command. Each position is
    /// an index into `ends`, and the positions ascend.
    public private(set) var repeated: [(position: Int, index: LogIndex)] = []

    /// The commands whose replies are deferred, with the log index to which the state machine will reply. For a retried
    /// command, that index belongs to the original command. Each position is an index into `ends`, and the positions
    /// ascend.
    public private(set) var withheld: [(position: Int, index: LogIndex)] = []

    /// Whether the replies are stored. If `false`, only their checksum is computed.
    public private(set) var areKept = true
    /// The running checksum of all earlier replies, excluding the replies that are still in `buffer`.
    @usableFromInline var sum: UInt32 = 0

    /// The checksum of all replies in log order. The value does not depend on how the entries were split into batches.
    public var checksum: UInt32 {
        areKept ? checksum(continuing: sum) : sum
    }

    /// Leaves out the cached replies to retried commands. Members can have cached them with different code.
    private func checksum(continuing start: UInt32) -> UInt32 {
        buffer.withUnsafeReadableBytes { bytes in
            var (sum, next) = (start, 0)
            for (position, _) in repeated {
                let end = position == 0 ? 0 : endings[position - 1]
                sum = Checksum.crc32c(UnsafeRawBufferPointer(rebasing: bytes[next..<end]), continuing: sum)
                next = endings[position]
            }
            return Checksum.crc32c(UnsafeRawBufferPointer(rebasing: bytes[next...]), continuing: sum)
        }
    }

    /// Creates an empty collection of replies.
    public init() {}

    /// Removes all replies to prepare for the next batch of entries, and keeps the allocated capacity.
    ///
    /// - Parameters:
    ///   - keepsReplies: Whether to store the replies in addition to computing their checksum.
    ///   - checksum: The checksum of the replies to all earlier batches.
    public mutating func begin(keepsReplies: Bool, continuing checksum: UInt32) {
        removeAll()
        areKept = keepsReplies
        sum = checksum
    }

    /// Adds stored replies to the checksum without storing them. `areKept` must be `false`.
    package mutating func add(_ replies: Replies) {
        precondition(!areKept, "replies that are kept have ends")
        sum = replies.checksum(continuing: sum)
    }

    /// Removes all replies and resets the checksum, but keeps the allocated capacity.
    public mutating func removeAll() {
        areKept = true
        sum = 0
        if buffer.writerIndex > 0 { buffer.clear() }
        if !endings.isEmpty { endings.removeAll(keepingCapacity: true) }
        if !refused.isEmpty { refused.removeAll(keepingCapacity: true) }
        if !repeated.isEmpty { repeated.removeAll(keepingCapacity: true) }
        if !withheld.isEmpty { withheld.removeAll(keepingCapacity: true) }
    }

    @usableFromInline
    mutating func append(_ refusal: Refusal) {
        guard areKept else { return }
        refused.append((endings.count, refusal))
        appendNothing()
    }

    /// Adds an empty placeholder for a command whose reply is deferred. The state machine will reply to the log index
    /// `index`.
    @usableFromInline
    mutating func append(withheldFrom index: LogIndex) {
        guard areKept else { return }
        withheld.append((endings.count, index))
        appendNothing()
    }

    /// Adds the cached reply for a retried command that was originally applied at `index`.
    @usableFromInline
    mutating func append(encoded reply: ByteBuffer, from index: LogIndex) {
        guard areKept else { return }
        repeated.append((endings.count, index))
        append(endOf: reply, from: reply.readerIndex)
    }

    /// Adds an already encoded reply, which consists of the bytes of `other` from offset `start` to the end.
    @inlinable
    mutating func append(endOf other: ByteBuffer, from start: Int) {
        other.withUnsafeReadableBytes { bytes in
            let reply = UnsafeRawBufferPointer(rebasing: bytes[(start - other.readerIndex)...])
            if areKept { buffer.writeRaw(reply) } else { sum = Checksum.crc32c(reply, continuing: sum) }
        }
        if areKept { endings.append(buffer.writerIndex) }
    }

    /// Adds the reply to the next command.
    @inlinable
    mutating func append(_ reply: some WireCodable) {
        reply.encode(into: &buffer)
        if areKept { return endings.append(buffer.writerIndex) }
        sum = buffer.withUnsafeReadableBytes { Checksum.crc32c($0, continuing: sum) }
        buffer.clear()
    }

    /// Adds an empty reply, for an entry that is not a command or has no reply.
    @inlinable
    mutating func appendNothing() { if areKept { endings.append(buffer.writerIndex) } }
}

import FlotillaWire
import NIOCore

/// The replies to a run of entries, in one buffer.
///
/// If nobody waits for them, the members may still compare their checksum. Then only that is kept.
@_documentation(visibility: internal)
public struct Replies: Sendable {
    @usableFromInline var buffer = ByteBuffer()
    @usableFromInline var endings: [Int] = []

    /// The encoded replies, one after the other.
    public var bytes: ByteBuffer { buffer }
    /// The end of each reply in `bytes`. It starts at the end of the previous one.
    public var ends: [Int] { endings }
    /// The length of the reply at a position.
    @inlinable
    public func length(at position: Int) -> Int { endings[position] - (position == 0 ? 0 : endings[position - 1]) }
    /// Why a command has no reply from the machine.
    public enum Refusal: Sendable, Equatable {
        /// The machine can't read the command. No member has applied it.
        case unreadable
        /// The session does not exist or has ended. No member has applied the command.
        case unknownSession
        /// The command was applied before, but its reply is no longer stored.
        case replyGone
    }

    /// The commands without a reply from the machine. Positions refer to `ends` and ascend.
    public private(set) var refused: [(position: Int, refusal: Refusal)] = []

    /// Commands that were applied before, with the index at which that happened. Positions refer to `ends` and ascend.
    public private(set) var repeated: [(position: Int, index: LogIndex)] = []

    /// Commands whose reply comes later, with the index to which the machine will reply: their own, or that of an
    /// earlier copy. Positions refer to `ends` and ascend.
    public private(set) var withheld: [(position: Int, index: LogIndex)] = []

    /// Whether the replies are kept, or only their checksum.
    public private(set) var areKept = true
    /// The checksum of the replies before those in `buffer`.
    @usableFromInline var sum: UInt32 = 0

    /// The checksum of all replies in order. It does not depend on how they were split into runs.
    public var checksum: UInt32 {
        areKept ? buffer.withUnsafeReadableBytes { Checksum.crc32c($0, continuing: sum) } : sum
    }

    /// No replies.
    public init() {}

    /// Starts the next run and reuses the memory.
    ///
    /// - Parameters:
    ///   - keepsReplies: whether to keep the replies, not only their checksum.
    ///   - checksum: the checksum of the runs before.
    public mutating func begin(keepsReplies: Bool, continuing checksum: UInt32) {
        removeAll()
        areKept = keepsReplies
        sum = checksum
    }

    /// Adds replies to the checksum.
    package mutating func add(_ replies: ByteBuffer) {
        precondition(!areKept, "replies that are kept have ends")
        sum = replies.withUnsafeReadableBytes { Checksum.crc32c($0, continuing: sum) }
    }

    /// Removes everything and reuses the memory.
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

    /// Adds a command whose reply comes later, to the command at an index.
    @usableFromInline
    mutating func append(withheldFrom index: LogIndex) {
        guard areKept else { return }
        withheld.append((endings.count, index))
        appendNothing()
    }

    /// Adds the reply that was given before, to the command at an index.
    @usableFromInline
    mutating func append(encoded reply: ByteBuffer, from index: LogIndex) {
        if areKept { repeated.append((endings.count, index)) }
        append(endOf: reply, from: reply.readerIndex)
    }

    /// Adds an encoded reply: everything in a buffer from an index on.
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

    /// Adds an empty reply, for an entry that is no command.
    @inlinable
    mutating func appendNothing() { if areKept { endings.append(buffer.writerIndex) } }
}

import DequeModule
import FlotillaMemory
import FlotillaWire
import NIOCore

/// The newest entries of one server's log, in memory.
///
/// Every entry is in the write-ahead log as well. When a flush has written it to a segment, the table can release it,
/// and it is read from there (see `SegmentSet`).
///
/// Entries stay encoded, and are returned as slices that share memory with the table. A large batch stays in the
/// buffer in which it arrived. Small ones are copied to the end of a chunk, so that they need no allocation of their
/// own. Each chunk is twice as large as the one before, up to 64 KiB.
public final class MemoryTable {
    /// Consecutive entries, stored back to back.
    public struct Region: Sendable, Equatable {
        /// The index of the first entry.
        public var first: LogIndex
        /// The number of entries.
        public var count: Int
        /// The encoded entries.
        public var bytes: ByteBuffer

        /// The index of the last entry.
        public var last: LogIndex { first + (count - 1) }
    }

    /// The offset of an entry in its batch.
    struct Position {
        var index = LogIndex.zero
        var offset = 0
    }

    /// Smaller batches are copied into chunks.
    package static var smallBatchBytes: Int { 8 << 10 }
    /// The maximum size of a chunk. A power of two, since `ByteBuffer` allocates these.
    static let chunkBytes = 64 << 10

    private var base: LogIndex
    /// The index of the last entry. If the table is empty, the index after which it begins.
    public private(set) var lastIndex: LogIndex
    /// The size of all encoded entries in bytes.
    public private(set) var byteCount = 0
    /// The last batch. It has no entries only if the table is empty.
    private(set) var tail = Region(first: .zero, count: 0, bytes: ByteBuffer())
    /// Where the entries begin that were appended last, and where `readOn` has stopped. Most reads begin at one of
    /// these, and need not walk through a chunk.
    private(set) var newest = Position()
    var cursor = Position()
    /// The batches before `tail`.
    private(set) var closed: Deque<Region> = []
    /// For batches in which single entries were looked up, the offsets of some of their entries (see
    /// `MemoryTable+Entry.swift`). The key is the index of the batch's first entry.
    var marks: [LogIndex: [UInt32]] = [:]

    /// An empty table. Its first entry must directly follow `base`.
    public init(after base: LogIndex = .zero) {
        self.base = base
        lastIndex = base
    }

    /// The index of the first entry. If the table is empty, the index that the first one must have.
    public var firstIndex: LogIndex { base.next }

    /// Whether the table contains no entry.
    public var isEmpty: Bool { lastIndex == base }

    /// Whether the table contains the entry at an index.
    public func contains(_ index: LogIndex) -> Bool { index > base && index <= lastIndex }

    /// Adds `count` verified entries, which are stored back to back in `bytes`. The first one must directly follow the
    /// last entry of the table.
    public func append(_ bytes: ByteBuffer, first: LogIndex, count: Int) {
        precondition(first == lastIndex.next, "entries that don't follow the log")
        precondition(count > 0 && bytes.readableBytes >= count * EntryHeader.byteCount, "entries without bytes")
        if bytes.readableBytes >= Self.smallBatchBytes {
            begin(Region(first: first, count: count, bytes: Self.compact(bytes)))
        } else if tail.bytes.writableBytes < bytes.readableBytes || tail.bytes.capacity > Self.chunkBytes {
            let capacity = min(2 * tail.bytes.capacity, byteCount, Self.chunkBytes)
            begin(Region(first: first, count: count, bytes: Self.copy(bytes, capacity: capacity)))
        } else if tail.bytes.modifyIfUniquelyOwned({ $0.writeRaw(bytes) }) != nil {
            newest = Position(index: first, offset: tail.bytes.readableBytes - bytes.readableBytes)
            tail.count += count
        } else {
            // Somebody keeps a slice of the chunk. That may happen to the next one too, so it begins small.
            begin(Region(first: first, count: count, bytes: Self.copy(bytes)))
        }
        byteCount += bytes.readableBytes
        lastIndex = first + (count - 1)
    }

    private func begin(_ batch: Region) {
        if !isEmpty { closed.append(tail) }
        tail = batch
        newest = Position(index: batch.first, offset: 0)
    }

    /// The memory that appending and reading the newest entries need in the table itself.
    package var memory: MemoryRange { MemoryRange(of: self, bytes: 128) }

    /// The memory that they need in the last batch, if the next batch has a number of bytes.
    package func memoryOfTail(expecting bytes: Int) -> (owner: MemoryRange, free: MemoryRange, newest: MemoryRange) {
        (
            MemoryRange(ownerOf: tail.bytes),
            MemoryRange(of: tail.bytes, from: tail.bytes.writerIndex, bytes: min(bytes, tail.bytes.writableBytes)),
            MemoryRange(of: tail.bytes, from: tail.bytes.readerIndex + newest.offset, bytes: min(bytes, 128))
        )
    }

    /// Removes all entries from an index on, which must not be before `firstIndex`.
    public func truncate(from index: LogIndex) {
        precondition(index > base, "a truncation of what is not in the table")
        guard index <= lastIndex else { return }
        guard index > firstIndex else { return reset(after: base) }
        while tail.first >= index {
            drop(tail)
            tail = closed.removeLast()
        }
        if tail.last >= index { tail = shorten(tail, to: tail.first...index.previous) }
        (newest, cursor) = (Position(), Position())
        lastIndex = index.previous
    }

    /// Releases the entries through an index. Some of them may stay, if a large batch contains them and later ones.
    public func release(through index: LogIndex) {
        guard index > base, !isEmpty else { return }
        guard index < lastIndex else { return reset(after: lastIndex) }
        while let first = closed.first, first.last <= index {
            drop(closed.removeFirst())
            base = first.last
        }
        let first = closed.first ?? tail
        guard first.first <= index, first.bytes.readableBytes <= Self.chunkBytes else { return }
        let rest = shorten(first, to: index.next...first.last)
        if closed.isEmpty { tail = rest } else { closed[0] = rest }
        (newest, cursor) = (Position(), Position())
        base = index
    }

    /// Removes all entries. The next one must directly follow `base`.
    public func reset(after base: LogIndex) {
        // A new queue, since a burst may have made the old one large.
        closed = []
        tail = Region(first: .zero, count: 0, bytes: ByteBuffer())
        (newest, cursor) = (Position(), Position())
        marks.removeAll()
        self.base = base
        lastIndex = base
        byteCount = 0
    }

    private func drop(_ batch: Region) {
        byteCount -= batch.bytes.readableBytes
        if !marks.isEmpty { marks[batch.first] = nil }
    }

    /// Stops counting the entries of a batch outside of a range, and returns the others.
    private func shorten(_ batch: Region, to range: ClosedRange<LogIndex>) -> Region {
        var part = part(of: batch, from: range.lowerBound, through: range.upperBound)
        part.bytes = Self.compact(part.bytes)
        drop(batch)
        byteCount += part.bytes.readableBytes
        return part
    }

    /// Copies the bytes if their buffer is much larger than they are, as for a slice of a network buffer.
    private static func compact(_ bytes: ByteBuffer) -> ByteBuffer {
        bytes.storageCapacity > 2 * bytes.readableBytes ? copy(bytes) : bytes
    }

    private static func copy(_ bytes: ByteBuffer, capacity: Int = 0) -> ByteBuffer {
        var own = ByteBufferAllocator().buffer(capacity: max(capacity, bytes.readableBytes))
        own.writeImmutableBuffer(bytes)
        return own
    }
}

extension MemoryTable.Region {
    /// `length` bytes from `offset` on, as a slice that shares memory.
    func slice(_ offset: Int, _ length: Int) -> ByteBuffer {
        guard let slice = bytes.getSlice(at: bytes.readerIndex + offset, length: length) else {
            preconditionFailure("a slice past the end of a batch")
        }
        return slice
    }

    /// The offset of the entry at an index, which may be the one behind the last.
    func offset(of index: LogIndex) -> Int {
        if index == first { return 0 }
        if index - first == count { return bytes.readableBytes }
        return bytes.withUnsafeReadableBytes { EntryRun.byteCount(of: index - first, in: $0) }
    }
}

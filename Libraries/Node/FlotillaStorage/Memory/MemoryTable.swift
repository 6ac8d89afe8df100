import DequeModule
import FlotillaMemory
import FlotillaWire
import NIOCore

/// The newest entries of one member's Raft log, in memory.
///
/// Every entry is also in the write-ahead log. After a flush has written an entry to a segment, the table can release
/// the entry, and later reads use the segment (see `SegmentSet`).
///
/// Entries stay encoded, and are returned as slices that share memory with the table. A large batch stays in the buffer
/// in which it arrived. Small batches are appended to a shared buffer, called a chunk, so that they need no allocation
/// of their own. Each new chunk is up to twice as large as the previous chunk, and at most 64 KiB.
package final class MemoryTable {
    /// Consecutive entries, stored back to back.
    package struct Region: Sendable, Equatable {
        /// The index of the first entry.
        package var first: LogIndex
        /// The number of entries.
        package var count: Int
        /// The encoded entries.
        package var bytes: ByteBuffer

        /// The index of the last entry.
        package var last: LogIndex { first + (count - 1) }
    }

    /// An entry's log index and its byte offset in its batch.
    struct Position {
        var index = LogIndex.zero
        var offset = 0
    }

    /// Batches smaller than this size are copied into a shared buffer (a chunk) instead of keeping their own buffer.
    package static var smallBatchBytes: Int { 8 << 10 }
    /// The maximum size of a chunk, the shared buffer for small batches. The size is a power of two, because
    /// `ByteBuffer` rounds capacities up to a power of two.
    static let chunkBytes = 64 << 10

    private var base: LogIndex
    /// The index of the last entry. If the table is empty, the index before `firstIndex`.
    package private(set) var lastIndex: LogIndex
    /// The size of all encoded entries in bytes.
    package private(set) var byteCount = 0
    /// The last batch. It has no entries only if the table is empty.
    private(set) var tail = Region(first: .zero, count: 0, bytes: ByteBuffer())
    /// Two cached positions: `newest` is the start of the most recently appended entries, and `cursor` is where
    /// `readOn` last stopped. Most reads begin at one of these positions, and therefore need not scan a chunk.
    private(set) var newest = Position()
    var cursor = Position()
    /// The batches before `tail`.
    private(set) var closed: Deque<Region> = []
    /// For batches in which single entries were looked up, the offsets of some of their entries (see
    /// `MemoryTable+Entry.swift`). The key is the index of the batch's first entry.
    var marks: [LogIndex: [UInt32]] = [:]

    /// Creates an empty table whose first entry must directly follow `base`.
    package init(after base: LogIndex = .zero) {
        self.base = base
        lastIndex = base
    }

    /// The index of the first entry. If the table is empty, the index that the next appended entry must have.
    package var firstIndex: LogIndex { base.next }

    /// Whether the table contains no entry.
    package var isEmpty: Bool { lastIndex == base }

    /// Whether the table contains the entry at an index.
    package func contains(_ index: LogIndex) -> Bool { index > base && index <= lastIndex }

    /// Adds `count` verified entries, which are stored back to back in `bytes`. The first one must directly follow the
    /// last entry of the table.
    package func append(_ bytes: ByteBuffer, first: LogIndex, count: Int) {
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
            // A reader still holds a slice of the chunk, so appending to the chunk would copy it. Start a new chunk
            // instead, and keep it small, because the same may happen again.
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

    /// The address range of this object's fields that are accessed when appending or reading the newest entries, for
    /// CPU cache prefetching.
    package var memory: MemoryRange { MemoryRange(of: self, bytes: 128) }

    /// Returns the address ranges to prefetch into the CPU cache before `bytes` more bytes are appended: the storage
    /// object of the last batch's buffer, the buffer's free space, and the newest entries.
    package func memoryOfTail(expecting bytes: Int) -> (owner: MemoryRange, free: MemoryRange, newest: MemoryRange) {
        (
            MemoryRange(ownerOf: tail.bytes),
            MemoryRange(of: tail.bytes, from: tail.bytes.writerIndex, bytes: min(bytes, tail.bytes.writableBytes)),
            MemoryRange(of: tail.bytes, from: tail.bytes.readerIndex + newest.offset, bytes: min(bytes, 128))
        )
    }

    /// Removes all entries from an index on, which must not be before `firstIndex`.
    package func truncate(from index: LogIndex) {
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

    /// Releases the memory of the entries up to and including `index`. If a large batch contains both these entries and
    /// later entries, that whole batch stays in the table.
    package func release(through index: LogIndex) {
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

    /// Removes all entries. The next appended entry must directly follow `base`.
    package func reset(after base: LogIndex) {
        // Replace the deque instead of emptying it, because a burst of entries may have given it a large capacity.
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

    /// Returns the entries of a batch that are within `range`, and subtracts the size of the other entries from
    /// `byteCount`.
    private func shorten(_ batch: Region, to range: ClosedRange<LogIndex>) -> Region {
        var part = part(of: batch, from: range.lowerBound, through: range.upperBound)
        part.bytes = Self.compact(part.bytes)
        drop(batch)
        byteCount += part.bytes.readableBytes
        return part
    }

    /// Returns a copy of the bytes if their underlying buffer is more than twice their size, as is common for a slice
    /// of a network buffer. Otherwise returns the bytes unchanged.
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

    /// Returns the byte offset of the entry at `index`, or the region's size if `index` directly follows the last
    /// entry.
    func offset(of index: LogIndex) -> Int {
        if index == first { return 0 }
        if index - first == count { return bytes.readableBytes }
        return bytes.withUnsafeReadableBytes { EntryRun.byteCount(of: index - first, in: $0) }
    }
}

import FlotillaWire
import NIOCore

/// Functions for encoded entries that are stored back to back. The entries must have been verified before.
enum EntryRun {
    /// The offset, in an entry's header, of the two checksums that identify the entry: the body's checksum and the
    /// header's checksum.
    static let identityOffset = 32

    /// Returns the length of the encoded entry at an address. At least the entry's whole header must be readable.
    @inline(__always)
    static func length(at base: UnsafeRawPointer) -> Int {
        EntryHeader.byteCount + Int(UInt32(littleEndian: base.loadUnaligned(fromByteOffset: 4, as: UInt32.self)))
    }

    /// The index of the encoded entry at an address.
    @inline(__always)
    static func index(at base: UnsafeRawPointer) -> UInt64 {
        UInt64(littleEndian: base.loadUnaligned(fromByteOffset: 8, as: UInt64.self))
    }

    /// Returns a checksum over the header and body checksums of `count` entries. The entries must fill `bytes` exactly,
    /// and have consecutive indexes that start at `first`. The bodies are not read, because their checksums already
    /// cover them.
    static func checksum(_ bytes: UnsafeRawBufferPointer, first: LogIndex, count: Int) -> UInt32 {
        precondition(count > 0, "a run without entries")
        guard let base = bytes.baseAddress else { preconditionFailure("a run without bytes") }
        var checksum: UInt32 = 0
        var offset = 0
        var expected = first.rawValue
        for _ in 0..<count {
            precondition(bytes.count - offset >= EntryHeader.byteCount, "entries end in the middle of a header")
            let entry = base + offset
            precondition(index(at: entry) == expected, "an entry stands at the wrong index")
            checksum = Checksum.crc32c(entry + identityOffset, count: 8, continuing: checksum)
            offset += length(at: entry)
            expected += 1
        }
        precondition(offset == bytes.count, "entries don't fill their bytes")
        return checksum
    }

    /// The size of the first `count` entries in bytes.
    static func byteCount(of count: Int, in bytes: UnsafeRawBufferPointer) -> Int {
        guard count > 0, let base = bytes.baseAddress else { return 0 }
        var offset = 0
        for _ in 0..<count {
            precondition(bytes.count - offset >= EntryHeader.byteCount, "entries end in the middle of a header")
            offset += length(at: base + offset)
        }
        precondition(offset <= bytes.count, "entries end in the middle of a body")
        return offset
    }

    /// Returns how many of the first `count` entries fit into `limit` bytes, and the total size of the entries that
    /// fit.
    static func prefix(of count: Int, in bytes: UnsafeRawBufferPointer, limit: Int) -> (count: Int, bytes: Int) {
        guard count > 0, let base = bytes.baseAddress else { return (0, 0) }
        var offset = 0
        for done in 0..<count {
            precondition(bytes.count - offset >= EntryHeader.byteCount, "entries end in the middle of a header")
            let end = offset + length(at: base + offset)
            if end > limit { return (done, offset) }
            offset = end
        }
        return (count, offset)
    }
}

extension ByteBuffer {
    /// Removes up to `count` encoded entries from the front of the buffer, and returns them as a slice that shares the
    /// buffer's memory. The entries must have been verified.
    package mutating func readEntries(atMost count: Int) -> ByteBuffer {
        let length = withUnsafeReadableBytes { bytes in
            guard bytes.count > count * EntryHeader.byteCount, let base = bytes.baseAddress else { return bytes.count }
            var (offset, left) = (0, count)
            while left > 0, bytes.count - offset >= EntryHeader.byteCount {
                offset += EntryRun.length(at: base + offset)
                left -= 1
            }
            return offset
        }
        precondition(length > 0 && length <= readableBytes, "entries end early")
        var entries = self
        entries.moveWriterIndex(to: readerIndex + length)
        moveReaderIndex(forwardBy: length)
        return entries
    }
}

extension EntriesRecord {
    /// Splits the entries into runs of at most `limit` bytes each, unless a single entry is longer.
    func split(limit: Int) -> [EntriesRecord] {
        var parts: [EntriesRecord] = []
        var rest = self
        while rest.count > 0 {
            let part = rest.removePrefix(limit: limit)
            parts.append(part)
        }
        return parts
    }

    private mutating func removePrefix(limit: Int) -> EntriesRecord {
        var taken = bytes.withUnsafeReadableBytes { EntryRun.prefix(of: count, in: $0, limit: limit) }
        if taken.count == 0 { taken = (1, bytes.withUnsafeReadableBytes { EntryRun.byteCount(of: 1, in: $0) }) }
        guard let slice = bytes.readSlice(length: taken.bytes) else { preconditionFailure("entries end early") }
        var part = self
        part.count = taken.count
        part.bytes = slice
        part.lastTerm = Self.lastTerm(of: slice, count: taken.count)
        first = first + taken.count
        count -= taken.count
        return part
    }

    private static func lastTerm(of bytes: ByteBuffer, count: Int) -> Term {
        bytes.withUnsafeReadableBytes { bytes in
            let offset = EntryRun.byteCount(of: count - 1, in: bytes)
            return Term(UInt64(littleEndian: bytes.loadUnaligned(fromByteOffset: offset + 16, as: UInt64.self)))
        }
    }
}

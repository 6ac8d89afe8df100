import FlotillaWire
import NIOCore

/// Builds the `SegmentIndex` of a segment, entry by entry.
struct SegmentIndexBuilder: Sendable {
    private(set) var count = 0
    private(set) var entryBytes = 0
    private(set) var first = LogIndex.zero
    private(set) var last = LogIndex.zero
    private(set) var termRuns: [Segment.TermRun] = []
    private(set) var configurations: [Segment.StoredConfiguration] = []
    private(set) var lastTime: UInt64 = 0
    /// The encoded records of all entries.
    private(set) var records: [UInt8] = []

    /// - Parameter entries: the approximate number of entries.
    init(entries: Int) { records.reserveCapacity(entries * SegmentIndex.recordBytes) }

    /// Adds the entry whose header is at `base`. The entry's log index must be higher than `last`.
    ///
    /// - Returns: whether the entry is a cluster configuration. If so, the caller must call `addConfiguration` next.
    mutating func add(header base: UnsafeRawPointer) -> Bool {
        let place = records.count
        records.append(contentsOf: repeatElement(0, count: SegmentIndex.recordBytes))
        return add(base, at: place)
    }

    /// Adds entries that are stored back to back. The caller has verified that their indexes ascend and are higher than
    /// `last`.
    ///
    /// - Throws: `WireError` for a configuration that can't be decoded.
    mutating func add(_ entries: UnsafeRawBufferPointer, count added: Int) throws(WireError) {
        guard added > 0, let start = entries.baseAddress else { return }
        var place = records.count
        records.append(contentsOf: repeatElement(0, count: added * SegmentIndex.recordBytes))
        var offset = 0
        while offset < entries.count {
            let end = offset + EntryRun.length(at: start + offset)
            if add(start + offset, at: place) {
                try addConfiguration(UnsafeRawBufferPointer(rebasing: entries[offset + EntryHeader.byteCount..<end]))
            }
            place += SegmentIndex.recordBytes
            offset = end
        }
    }

    /// Writes an entry's index record at offset `place` in `records`, which must already be large enough. Returns
    /// whether the entry is a cluster configuration.
    @inline(__always)
    private mutating func add(_ base: UnsafeRawPointer, at place: Int) -> Bool {
        let index = EntryRun.index(at: base)
        let term = Term(UInt64(littleEndian: base.loadUnaligned(fromByteOffset: 16, as: UInt64.self)))
        let offset = UInt32(truncatingIfNeeded: entryBytes).littleEndian
        // Copy both checksums as one word, because the entry header stores them in the same order and encoding as the
        // index record.
        let identity = base.loadUnaligned(fromByteOffset: EntryRun.identityOffset, as: UInt64.self)
        records.withUnsafeMutableBytes { records in
            records.storeBytes(of: index.littleEndian, toByteOffset: place, as: UInt64.self)
            records.storeBytes(of: offset, toByteOffset: place + 8, as: UInt32.self)
            records.storeBytes(of: identity, toByteOffset: place + 12, as: UInt64.self)
        }
        if termRuns.last?.term != term { termRuns.append(Segment.TermRun(first: LogIndex(index), term: term)) }
        if count == 0 { first = LogIndex(index) }
        last = LogIndex(index)
        lastTime = UInt64(littleEndian: base.loadUnaligned(fromByteOffset: 24, as: UInt64.self))
        count += 1
        entryBytes += EntryRun.length(at: base)
        return base.load(as: UInt8.self) == EntryKind.configuration.rawValue
    }

    /// Decodes and records the cluster configuration in `body`, which is the body of the most recently added entry.
    mutating func addConfiguration(_ body: UnsafeRawBufferPointer) throws(WireError) {
        var reader = WireReader(ByteBuffer(bytes: body))
        configurations.append(
            Segment.StoredConfiguration(index: last, configuration: try ClusterConfiguration(whole: &reader)))
    }

    /// The CRC32C of the records.
    var recordsChecksum: UInt32 { Checksum.crc32c(records) }

    /// Returns the encoded index, which forms the tail of the segment file. `seed` is the file's initial checksum
    /// value.
    func tail(seed: UInt32) -> ByteBuffer {
        var tail = ByteBuffer()
        tail.reserveCapacity(SegmentIndex.byteCountMin(entries: count) + termRuns.count * SegmentIndex.runBytes)
        tail.writeLittle(SegmentIndex.magic)
        tail.writeLittle(UInt32(termRuns.count))
        tail.writeLittle(UInt32(configurations.count))
        tail.writeLittle(UInt32(0))
        tail.writeLittle(lastTime)
        tail.writeBytes(records)
        for run in termRuns {
            tail.writeLittle(run.first.rawValue)
            tail.writeLittle(run.term.rawValue)
        }
        for stored in configurations {
            var encoded = ByteBuffer()
            stored.configuration.encodeWhole(into: &encoded)
            tail.writeLittle(stored.index.rawValue)
            tail.writeBlock(encoded)
        }
        tail.writeLittle(tail.withUnsafeReadableBytes { Checksum.crc32c($0, continuing: seed) })
        return tail
    }
}

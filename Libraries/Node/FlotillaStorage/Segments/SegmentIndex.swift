import FlotillaWire
import NIOCore

/// The index that is stored at the end (the tail) of a segment file. The index locates and identifies each entry.
///
/// | offset | bytes | field |
/// | --- | --- | --- |
/// | 0 | 4 | `FSIX` |
/// | 4 | 4 | number of term runs |
/// | 8 | 4 | number of configurations |
/// | 12 | 4 | reserved, 0 |
/// | 16 | 8 | the leader's time in the last entry |
/// | 24 | 20 each | per entry: index (8), offset from the first entry (4), checksum of its body (4) and of its header (4) |
/// | after that | 16 each | per term run: index of its first entry (8), term (8) |
/// | after that | | per configuration: index of its entry (8), length (4), encoded configuration |
/// | last 4 | 4 | CRC32C over all before, continuing that of the file's salt, ServerUID and number |
///
/// A reader ignores bytes between the configurations and the checksum, so that a newer minor version can add fields.
///
/// The index stores the checksums of each entry's header and body. A different entry from another file therefore fails
/// verification, even if that entry is intact and has the expected log index.
struct SegmentIndex: Sendable {
    static let magic: UInt32 = 0x5849_5346
    static let headBytes = 24
    static let recordBytes = 20
    static let runBytes = 16
    static let checksumBytes = 4

    /// Returns the minimum encoded size of an index with this number of entries.
    static func byteCountMin(entries: Int) -> Int { headBytes + entries * recordBytes + runBytes + checksumBytes }

    /// The index record that locates and identifies one entry.
    struct Record: Equatable {
        var index: LogIndex
        /// The entry's byte offset, counted from the segment's first entry.
        var offset: Int
        var bodyChecksum: UInt32
        var headerChecksum: UInt32
    }

    let count: Int
    let entryBytes: Int
    let first: LogIndex
    let last: LogIndex
    let termRuns: [Segment.TermRun]
    let configurations: [Segment.StoredConfiguration]
    let lastTime: UInt64
    /// The encoded records, starting at position `base`. Contains the records of all entries, unless this value was
    /// created by `part(from:records:)`.
    private var records: [UInt8]
    private var base = 0

    /// The approximate memory use of the index in bytes.
    var byteCount: Int { records.count }

    /// Returns a copy of the index that holds only `records`, which start at `position`. The copy can locate the
    /// entries of these records. The exception is the last record if the segment has more entries, because only the
    /// next record tells where an entry ends.
    func part(from position: Int, records: [UInt8]) -> SegmentIndex {
        var part = self
        (part.base, part.records) = (position, records)
        return part
    }

    /// The checksum of the records at some positions.
    func checksum(of positions: Range<Int>) -> UInt32 {
        let start = (positions.lowerBound - base) * Self.recordBytes
        return records.withUnsafeBytes {
            Checksum.crc32c(UnsafeRawBufferPointer(rebasing: $0[start..<start + positions.count * Self.recordBytes]))
        }
    }

    init(_ builder: SegmentIndexBuilder) {
        count = builder.count
        entryBytes = builder.entryBytes
        first = builder.first
        last = builder.last
        termRuns = builder.termRuns
        configurations = builder.configurations
        lastTime = builder.lastTime
        records = builder.records
    }

    /// Decodes the index from the tail of the file that has this header. Returns `nil` if the index is corrupted.
    init?(_ tail: UnsafeRawBufferPointer, of header: SegmentHeader) {
        guard UInt64(tail.count) == header.tailLength, let base = tail.baseAddress,
            Checksum.crc32c(base, count: tail.count - Self.checksumBytes, continuing: header.seed)
                == tail.little(UInt32.self, at: tail.count - Self.checksumBytes),
            tail.little(UInt32.self, at: 0) == Self.magic
        else { return nil }
        count = Int(header.count)
        entryBytes = Int(header.entryBytes)
        first = header.first
        last = header.last
        lastTime = tail.little(UInt64.self, at: 16)
        let recordsEnd = Self.headBytes + count * Self.recordBytes
        records = Array(UnsafeRawBufferPointer(rebasing: tail[Self.headBytes..<recordsEnd]))
        let rest = UnsafeRawBufferPointer(rebasing: tail[recordsEnd..<tail.count - Self.checksumBytes])
        guard let runs = Self.readRuns(rest, count: tail.little(UInt32.self, at: 4)) else { return nil }
        termRuns = runs
        var reader = WireReader(ByteBuffer(bytes: rest[(runs.count * Self.runBytes)...]))
        guard let found = try? Self.readConfigurations(&reader, count: tail.little(UInt32.self, at: 8)) else {
            return nil
        }
        configurations = found
        guard isPossible else { return nil }
    }

    private static func readRuns(_ bytes: UnsafeRawBufferPointer, count: UInt32) -> [Segment.TermRun]? {
        guard Int(count) <= bytes.count / runBytes else { return nil }
        return (0..<Int(count)).map { place in
            Segment.TermRun(
                first: LogIndex(bytes.little(UInt64.self, at: place * runBytes)),
                term: Term(bytes.little(UInt64.self, at: place * runBytes + 8)))
        }
    }

    private static func readConfigurations(
        _ reader: inout WireReader, count: UInt32
    ) throws(WireError) -> [Segment.StoredConfiguration] {
        var found: [Segment.StoredConfiguration] = []
        for _ in 0..<count {
            let index = try reader.index()
            var body = WireReader(try reader.block(limit: Limits.commandBytesMax))
            found.append(
                Segment.StoredConfiguration(index: index, configuration: try ClusterConfiguration(whole: &body)))
        }
        return found
    }

    /// Whether the index's records and term runs are consistent. Other code relies on this check and does not repeat
    /// it.
    private var isPossible: Bool {
        guard termRuns.first?.first == first, record(at: 0).index == first, record(at: 0).offset == 0,
            record(at: count - 1).index == last
        else { return false }
        for (left, right) in zip(termRuns, termRuns.dropFirst()) where left.first >= right.first { return false }
        var before = record(at: 0)
        for position in 1..<max(1, count) {
            let record = record(at: position)
            guard record.index > before.index, record.offset - before.offset >= EntryHeader.byteCount else {
                return false
            }
            before = record
        }
        return entryBytes - before.offset >= EntryHeader.byteCount
    }
}

extension SegmentIndex {
    /// The record of the entry at a position, counted from 0.
    @inline(__always)
    func record(at position: Int) -> Record {
        let place = (position - base) * Self.recordBytes
        return records.withUnsafeBytes { bytes in
            Record(
                index: LogIndex(bytes.little(UInt64.self, at: place)),
                offset: Int(bytes.little(UInt32.self, at: place + 8)),
                bodyChecksum: bytes.little(UInt32.self, at: place + 12),
                headerChecksum: bytes.little(UInt32.self, at: place + 16))
        }
    }

    /// The offset of the end of the entry at a position, counted from the first entry.
    func end(of position: Int) -> Int { position + 1 < count ? record(at: position + 1).offset : entryBytes }

    /// The position of the first entry with at least this index; `count` if there is none.
    func position(notBelow index: LogIndex) -> Int {
        guard index > first else { return 0 }
        guard index <= last else { return count }
        // If the segment has no gaps, compute the position directly from the log index. Otherwise use a binary search.
        if last - first == count - 1 { return index - first }
        var low = base
        var high = base + records.count / Self.recordBytes - 1
        while low < high {
            let middle = (low + high) / 2
            if record(at: middle).index < index { low = middle + 1 } else { high = middle }
        }
        return low
    }

    /// The position of an entry; `nil` if the segment does not contain it.
    func position(of index: LogIndex) -> Int? {
        let position = position(notBelow: index)
        return position < count && record(at: position).index == index ? position : nil
    }

    /// Returns the highest position up to `last` such that the entries from `position` through that position fit into
    /// `limit` bytes. The result is never less than `position`.
    func furthest(from position: Int, through last: Int, limit: Int) -> Int {
        let start = record(at: position).offset
        var low = position
        var high = last
        while low < high {
            let middle = (low + high + 1) / 2
            if end(of: middle) - start <= limit { low = middle } else { high = middle - 1 }
        }
        return low
    }

    /// The term of an entry, which the segment must contain.
    func term(at index: LogIndex) -> Term {
        var low = 0
        var high = termRuns.count - 1
        while low < high {
            let middle = (low + high + 1) / 2
            if termRuns[middle].first <= index { low = middle } else { high = middle - 1 }
        }
        return termRuns[low].term
    }

    /// Returns the identity of the entry that `record` describes, without reading the entry.
    func identity(_ record: Record) -> EntryIdentity {
        EntryIdentity(index: record.index, term: term(at: record.index), bodyChecksum: record.bodyChecksum)
    }

    /// Checks `bytes` against the index record at `position`. Returns the kind of corruption, or `nil` if the bytes are
    /// the expected entry.
    func corruption(_ bytes: UnsafeRawBufferPointer, at position: Int) -> Corruption.Kind? {
        let record = record(at: position)
        guard bytes.count == end(of: position) - record.offset, let base = bytes.baseAddress,
            let header = try? EntryHeader.load(from: bytes), header.index == record.index,
            header.bodyChecksum == record.bodyChecksum, header.entryLength == bytes.count,
            bytes.little(UInt32.self, at: 36) == record.headerChecksum
        else { return .entryHeader }
        let body = Checksum.crc32c(base + EntryHeader.byteCount, count: bytes.count - EntryHeader.byteCount)
        return body == record.bodyChecksum ? nil : .entryBody
    }
}

extension SegmentIndex {
    /// The log index from which the segment's entries are consecutive up to its last entry.
    var denseFrom: LogIndex {
        // Use a binary search. The number of missing entries between a position and the last position never increases
        // as the position advances.
        var (low, high) = (0, count - 1)
        while low < high {
            let middle = (low + high) / 2
            if last - record(at: middle).index == count - 1 - middle { high = middle } else { low = middle + 1 }
        }
        return record(at: low).index
    }
}

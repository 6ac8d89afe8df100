import FlotillaKernel
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Reads segment files directly from a simulated disk for the checker. Reads bypass the node's own reader and take no
/// simulated time.
struct StoredEntries {
    let disk: SimulatedDisk

    /// Returns the encoded entries of a range with their indexes. Entries that the segments lack are left out.
    func entries(of segments: SegmentSet, from: LogIndex, through: LogIndex) -> [(index: LogIndex, bytes: ByteBuffer)] {
        var found: [(index: LogIndex, bytes: ByteBuffer)] = []
        for slice in segments.slices(from: from, through: through) {
            found += entries(of: slice.segment).filter { slice.range.contains($0.index) }
        }
        return found
    }

    /// Returns the encoded entry at `index`, or `nil` if no segment contains it.
    func entry(of segments: SegmentSet, at index: LogIndex) -> ByteBuffer? {
        segments.lookUp(index).flatMap { entries(of: $0).first { $0.index == index }?.bytes }
    }

    private func entries(of segment: Segment) -> [(index: LogIndex, bytes: ByteBuffer)] {
        let directory = SegmentFormat.directory(of: segment.uid, in: "/data/servers")
        guard let bytes = disk.contents("\(directory)/\(SegmentFormat.fileName(segment.number))") else { return [] }
        let start = SegmentFormat.entriesOffset
        guard bytes.count >= start + segment.entryBytes else { return [] }
        var rest = ByteBuffer(bytes: bytes[start..<start + segment.entryBytes])
        var entries: [(index: LogIndex, bytes: ByteBuffer)] = []
        while rest.readableBytes >= EntryHeader.byteCount {
            if let header = rest.withUnsafeReadableBytes({ Self.header($0) }),
                let entry = rest.readSlice(length: header.entryLength)
            {
                entries.append((header.index, entry))
            } else {
                // The length of a corrupted entry is unknown, so search byte by byte for the next valid header. Later
                // entries may be intact, and the node can find them through the segment's index.
                rest.moveReaderIndex(forwardBy: 1)
            }
        }
        return entries
    }

    /// Parses an entry header, or returns `nil` if the header is corrupted. The checker treats such an entry as absent,
    /// because every reader would detect the corruption.
    private static func header(_ bytes: UnsafeRawBufferPointer) -> EntryHeader? { try? EntryHeader.load(from: bytes) }
}

import FlotillaWire

/// A summary of a verified segment's index that needs about a hundredth of the memory of the index records.
///
/// The outline divides the records into blocks, and stores the first log index and a checksum of each block. A reader
/// can therefore find, read and verify only the few records that it needs.
struct SegmentOutline: Sendable {
    /// The number of index records in a block. A block's checksum also covers the first record of the next block, which
    /// tells where the block's last entry ends.
    private static let blockRecords = 64

    let path: String
    let header: SegmentHeader
    /// The segment's index with its per-entry records removed.
    private let bare: SegmentIndex
    private let firstIndexes: [LogIndex]
    private let checksums: [UInt32]

    /// The outline of a file whose whole index was verified.
    init(_ file: SegmentFile) {
        let index = file.index
        let blocks = 0..<(index.count + Self.blockRecords - 1) / Self.blockRecords
        path = file.path
        header = file.header
        bare = index.part(from: 0, records: [])
        firstIndexes = blocks.map { index.record(at: $0 * Self.blockRecords).index }
        checksums = blocks.map { index.checksum(of: Self.positions(in: $0...$0, count: index.count)) }
    }

    /// The approximate memory use of the outline in bytes.
    var byteCount: Int { 512 + 12 * checksums.count + SegmentIndex.runBytes * bare.termRuns.count }

    /// Reads and verifies the part of the segment's index that covers a range of entries.
    ///
    /// - Returns: `nil` if the file can't be read, or if its records differ from the records that were verified
    ///   earlier.
    func index(
        of entries: ClosedRange<LogIndex>, in file: OpenFile, files: AsyncFiles, memory: (Int) -> AlignedMemory,
        giveBack: (AlignedMemory) -> Void
    ) async -> SegmentIndex? {
        let blocks = block(of: entries.lowerBound)...block(of: entries.upperBound)
        let positions = Self.positions(in: blocks, count: bare.count)
        let count = positions.count * SegmentIndex.recordBytes
        let start = header.tailOffset + UInt64(SegmentIndex.headBytes + positions.lowerBound * SegmentIndex.recordBytes)
        let memory = memory(count)
        defer { giveBack(memory) }
        // Ignore a read error. The caller then verifies the whole file, and reports the error if it persists.
        guard (try? await files.read(file, at: start, count: count, into: memory)) == count else { return nil }
        let part = bare.part(
            from: positions.lowerBound, records: Array(UnsafeRawBufferPointer(rebasing: memory.bytes[..<count])))
        let isIntact = blocks.allSatisfy {
            part.checksum(of: Self.positions(in: $0...$0, count: bare.count)) == checksums[$0]
        }
        return isIntact ? part : nil
    }

    /// Returns the number of the last block that begins at or before `index`, or 0 if there is no such block.
    private func block(of index: LogIndex) -> Int {
        var (low, high) = (0, firstIndexes.count - 1)
        // Most segments have no gaps, so compute the block directly. A binary search would cause a CPU cache miss in
        // each step.
        if header.last - header.first == bare.count - 1 {
            return (min(max(index, header.first), header.last) - header.first) / Self.blockRecords
        }
        while low < high {
            let middle = (low + high + 1) / 2
            if firstIndexes[middle] <= index { low = middle } else { high = middle - 1 }
        }
        return low
    }

    private static func positions(in blocks: ClosedRange<Int>, count: Int) -> Range<Int> {
        blocks.lowerBound * blockRecords..<min(count, (blocks.upperBound + 1) * blockRecords + 1)
    }
}

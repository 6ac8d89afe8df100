import FlotillaWire

/// What is remembered of a verified segment without the records of its index: about a hundredth of these.
///
/// It divides the records into blocks, and has the first index and a checksum of each. So a reader finds, reads and
/// verifies the few records that it needs.
struct SegmentOutline: Sendable {
    /// How many records a block has. It also has the first of the next block, which says where its last entry ends.
    private static let blockRecords = 64

    let path: String
    let header: SegmentHeader
    /// The index without any record.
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

    /// About how much memory it takes.
    var byteCount: Int { 512 + 12 * checksums.count + SegmentIndex.runBytes * bare.termRuns.count }

    /// Reads the part of the index that has a range of entries.
    ///
    /// - Returns: `nil` if the file does not have the records that were verified, or can't be read.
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
        // The caller then verifies the whole file, which reports an error that lasts.
        guard (try? await files.read(file, at: start, count: count, into: memory)) == count else { return nil }
        let part = bare.part(
            from: positions.lowerBound, records: Array(UnsafeRawBufferPointer(rebasing: memory.bytes[..<count])))
        let isIntact = blocks.allSatisfy {
            part.checksum(of: Self.positions(in: $0...$0, count: bare.count)) == checksums[$0]
        }
        return isIntact ? part : nil
    }

    /// The last block that begins at or before an entry; the first if there is none.
    private func block(of index: LogIndex) -> Int {
        var (low, high) = (0, firstIndexes.count - 1)
        // Most segments have no gaps. Their blocks need no search, which would wait for memory in each step.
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

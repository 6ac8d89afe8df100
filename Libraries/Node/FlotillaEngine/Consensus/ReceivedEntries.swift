import FlotillaConsensus
import FlotillaWire
import NIOCore

/// The verified entries of an AppendEntries message: all checksums are correct, and the indexes are consecutive.
struct ReceivedEntries: ~Copyable {
    private let buffer: ByteBuffer
    let first: LogIndex
    let count: Int
    /// The first index of each term that occurs in the entries.
    let terms: [TermRun]
    let configurations: [(index: LogIndex, configuration: ClusterConfiguration)]
    /// The index of the first `endOfLife` entry, which deletes the cluster, or `nil` if there is none.
    let endIndex: LogIndex?
    /// The leader's timestamp in the last entry, in nanoseconds since 1970.
    let lastTime: UInt64

    /// The term of the last entry; zero if there is none.
    var lastTerm: Term { terms.last?.term ?? .zero }

    /// Verifies the encoded entries that follow an AppendEntries message.
    ///
    /// - Throws: a `WireError` that names the invalid entry and the problem. In that case none of the entries may be
    ///   used.
    init(_ buffer: ByteBuffer, following append: AppendEntries) throws(WireError) {
        var runs: [TermRun] = []
        try self.init(buffer, following: append, reusing: &runs)
    }

    /// Verifies the encoded entries like `init(_:following:)`, but reuses the storage of `runs` for `terms` to avoid an
    /// allocation.
    init(_ buffer: ByteBuffer, following append: AppendEntries, reusing runs: inout [TermRun]) throws(WireError) {
        // The array usually has one element, for which this loop is several times faster than `removeAll`.
        while !runs.isEmpty { runs.removeLast() }
        var position = 0
        var configurationBodies: [(LogIndex, Range<Int>)] = []
        var time: UInt64 = 0
        var end: LogIndex?
        let failure = buffer.withUnsafeReadableBytes { bytes -> WireError? in
            var index = append.previousIndex
            for _ in 0..<append.count {
                index = index.next
                let header: EntryHeader
                do {
                    header = try EntryHeader.verify(UnsafeRawBufferPointer(rebasing: bytes[position...]))
                } catch {
                    return WireError(.checksum, "entry \(index) is corrupted: \(error)")
                }
                guard header.index == index else {
                    return WireError(.malformed, "entry \(header.index) stands where \(index) was announced")
                }
                guard header.term.rawValue <= Limits.position, header.term <= append.term else {
                    return WireError(
                        .malformed, "entry \(index) is of term \(header.term), the leader's is \(append.term)")
                }
                guard header.time <= Limits.entryTime else {
                    return WireError(.limit, "entry \(index) is of a time that no clock shows, \(header.time)")
                }
                if runs.last?.term != header.term { runs.append(TermRun(first: index, term: header.term)) }
                if header.kind == .configuration {
                    let start = position + EntryHeader.byteCount
                    configurationBodies.append((index, start..<start + Int(header.bodyLength)))
                }
                if header.kind == .endOfLife, end == nil { end = index }
                time = header.time
                position += header.entryLength
            }
            return nil
        }
        if let failure { throw failure }
        guard let entries = buffer.getSlice(at: buffer.readerIndex, length: position) else {
            throw WireError(.truncated, "\(position) bytes of entries expected")
        }
        var configurations: [(index: LogIndex, configuration: ClusterConfiguration)] = []
        for (index, range) in configurationBodies {
            guard let body = entries.getSlice(at: entries.readerIndex + range.lowerBound, length: range.count) else {
                throw WireError(.truncated, "configuration at \(index)")
            }
            var reader = WireReader(body)
            configurations.append((index, try ClusterConfiguration(whole: &reader)))
        }
        self.buffer = entries
        self.configurations = configurations
        first = append.previousIndex.next
        count = append.count
        terms = runs
        lastTime = time
        endIndex = end
    }

    /// The encoded entries after the first `skip`.
    @inline(__always)
    func bytes(skipping skip: Int) -> ByteBuffer {
        var rest = buffer
        for _ in 0..<skip {
            guard let length: UInt32 = rest.getInteger(at: rest.readerIndex + 4, endianness: .little) else { break }
            rest.moveReaderIndex(forwardBy: EntryHeader.byteCount + Int(length))
        }
        return rest
    }
}

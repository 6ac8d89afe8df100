import FlotillaWire
import NIOCore

/// Writes segments of one member, as a background job.
package struct SegmentWriter: Sendable {
    private let files: SegmentFiles
    private let limits: SegmentLimits
    /// Whether flushed segments will seldom be read, so that writes may bypass the page cache.
    var isSeldomRead = false

    /// Creates a writer. `limits` must already have been validated.
    package init(_ files: SegmentFiles, limits: SegmentLimits = SegmentLimits()) {
        self.files = files
        self.limits = limits
    }

    /// Writes consecutive entries from memory to segments without gaps.
    ///
    /// The segments are durable when this returns. A crash before that may leave only some of the segments, so the
    /// write-ahead log must keep the entries until then.
    ///
    /// - Parameters:
    ///   - regions: verified entries in consecutive regions.
    ///   - number: the number of the first segment. Further segments get consecutive numbers.
    ///   - salt: a random number.
    ///   - earlier: the numbers of segments that the same job has written before.
    /// - Throws: errors of the file system. In that case the new segments and the segments in `earlier` are deleted, as
    ///   far as possible. Their numbers must not be used again.
    package func write(
        _ regions: [MemoryTable.Region], from number: UInt64, salt: UInt64, behind earlier: [UInt64] = []
    ) async throws(StorageError) -> [Segment] {
        var sequence = makeSequence(.flushed, for: regions, isSeldomRead: isSeldomRead, from: number, salt: salt)
        sequence.earlier = earlier
        for region in regions { try await sequence.append(region.bytes) }
        return try await sequence.finish()
    }

    /// Flushes consecutive entries that a snapshot covers, but writes only the entries that the snapshot needs, plus
    /// the last entry. The last entry records how far the Raft log was flushed, and ensures that a segment exists to
    /// hide older segments' entries from the first index on.
    ///
    /// In other respects, this method works like `write(_:from:salt:behind:)`.
    ///
    /// - Parameter live: the entries that the snapshot needs.
    package func write(
        _ regions: [MemoryTable.Region], neededBy live: LiveIndexes, from number: UInt64, salt: UInt64
    ) async throws(StorageError) -> [Segment] {
        guard let first = regions.first?.first, let last = regions.last?.last else { return [] }
        var sequence = makeSequence(.thinned, for: regions, isSeldomRead: false, from: number, salt: salt)
        sequence.hiding = Segment.Hiding(from: first)
        for region in regions {
            var wanted = live.within(region.first, through: region.last)
            if region.last == last, wanted.last != last { wanted.append(last) }
            guard !wanted.isEmpty else { continue }
            try await sequence.append(wanted.count == region.count ? region.bytes : region.entries(at: wanted))
        }
        return try await sequence.finish()
    }

    /// Returns a sequence for flushing all or some of the entries in `regions`.
    private func makeSequence(
        _ kind: Segment.Kind, for regions: [MemoryTable.Region], isSeldomRead: Bool, from number: UInt64, salt: UInt64
    ) -> SegmentSequence {
        let (count, bytes) = regions.reduce((0, 0)) { ($0.0 + $1.count, $0.1 + $1.bytes.readableBytes) }
        // Size the write buffer to fit the entries, because most members flush little data.
        let needed = bytes + count * SegmentIndex.recordBytes + 2 * SegmentFormat.entriesOffset
        var sequence = SegmentSequence(
            files, kind: kind, limits: limits, from: number, salt: salt, maxChunkBytes: needed)
        sequence.bypassesCache = isSeldomRead
        sequence.expect(entries: count, bytes: bytes)
        return sequence
    }

    /// Returns a sequence that writes the entries that are received together with a snapshot. Their indexes need not be
    /// consecutive.
    ///
    /// - Parameters:
    ///   - index: the last entry that the snapshot covers. No entry may have a higher index.
    ///   - term: the term of that entry.
    ///   - number: the number of the first segment. Further segments get consecutive numbers.
    ///   - salt: a random number.
    package func begin(
        installing index: LogIndex, term: Term, from number: UInt64, salt: UInt64
    ) -> SegmentSequence {
        SegmentSequence(
            files, kind: .installed(index: index, term: term), limits: limits, from: number, salt: salt)
    }
}

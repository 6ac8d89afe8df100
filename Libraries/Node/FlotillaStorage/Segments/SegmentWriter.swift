import FlotillaWire
import NIOCore

/// Writes segments of one server, as a background job.
package struct SegmentWriter: Sendable {
    private let files: SegmentFiles
    private let limits: SegmentLimits
    /// Whether dense segments need not stay in the page cache.
    var isSeldomRead = false

    /// A writer with limits that were validated.
    package init(_ files: SegmentFiles, limits: SegmentLimits = SegmentLimits()) {
        self.files = files
        self.limits = limits
    }

    /// Writes consecutive entries from memory to dense segments.
    ///
    /// The segments are durable when this returns. A crash before that may leave some of them, so the write-ahead log
    /// must keep the entries until then.
    ///
    /// - Parameters:
    ///   - regions: verified entries in consecutive regions.
    ///   - number: the number of the first segment. The others follow.
    ///   - salt: a random number.
    ///   - earlier: the numbers of segments that the same job has written before.
    /// - Throws: errors of the file system. Then the new segments and the earlier ones are deleted, as far as possible.
    ///   Their numbers must not be used again.
    package func write(
        _ regions: [MemoryTable.Region], from number: UInt64, salt: UInt64, behind earlier: [UInt64] = []
    ) async throws(StorageError) -> [Segment] {
        // Most servers are small, so allocate no more memory than needed. Writes that bypass the page cache cost about the
        // same whatever their length, so they are longer.
        let need = regions.reduce(0) { $0 + $1.bytes.readableBytes + $1.count * SegmentIndex.recordBytes }
        var sequence = SegmentSequence(
            files, kind: .flushed, limits: limits, from: number, salt: salt,
            chunkBytes: min(need + 2 * SegmentFormat.entriesOffset, SegmentSequence.chunkBytes * (isSeldomRead ? 8 : 1))
        )
        sequence.earlier = earlier
        sequence.isSeldomRead = isSeldomRead
        for region in regions { try await sequence.append(region.bytes) }
        return try await sequence.finish()
    }

    /// Writes only those of consecutive entries from memory that a snapshot needs, and the last one. The snapshot
    /// covers all of them. The last entry shows how far the log was flushed, and that older segments are invalid from
    /// the first entry on.
    ///
    /// Otherwise this works like `write(_:from:salt:behind:)`.
    ///
    /// - Parameter live: the entries that the snapshot needs.
    package func write(
        _ regions: [MemoryTable.Region], neededBy live: LiveIndexes, from number: UInt64, salt: UInt64
    ) async throws(StorageError) -> [Segment] {
        guard let first = regions.first?.first, let last = regions.last?.last else { return [] }
        var sequence = SegmentSequence(files, kind: .thinned, limits: limits, from: number, salt: salt)
        sequence.hiding = Segment.Hiding(from: first)
        for region in regions {
            var wanted = live.within(region.first, through: region.last)
            if region.last == last, wanted.last != last { wanted.append(last) }
            if !wanted.isEmpty { try await sequence.append(region.entries(at: wanted)) }
        }
        return try await sequence.finish()
    }

    /// Begins sparse segments for the entries that are received with a snapshot.
    ///
    /// - Parameters:
    ///   - index: the last entry that the snapshot covers. All entries are at or before it.
    ///   - term: the term of that entry.
    ///   - number: the number of the first segment. The others follow.
    ///   - salt: a random number.
    package func begin(
        installing index: LogIndex, term: Term, from number: UInt64, salt: UInt64
    ) -> SegmentSequence {
        SegmentSequence(
            files, kind: .installed(index: index, term: term), limits: limits, from: number, salt: salt)
    }
}

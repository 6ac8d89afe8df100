import FlotillaWire
import NIOCore

/// A background job that copies the live entries (the entries that the state machine still needs) from several segments
/// of one member into one new segment.
package struct SegmentCompactor: Sendable {
    /// The maximum size of one read in bytes.
    private static let readBytes = 1 << 20
    /// The maximum number of unneeded bytes between two live entries that one read may span. Reading these bytes is
    /// faster than a second read.
    private static let gapBytes = 32 << 10

    private let files: SegmentFiles
    private let limits: SegmentLimits

    /// Creates a compactor for a member's segments.
    package init(_ files: SegmentFiles, limits: SegmentLimits = SegmentLimits()) {
        self.files = files
        self.limits = limits
    }

    /// Returns the number and total size of a segment's live entries. Reads the segment's index, unless all or none of
    /// its entries are live.
    ///
    /// - Throws: `corrupt` if the index is corrupted, and errors of the file system.
    func measure(_ member: SegmentGroup.Member, live: LiveIndexes) async throws(StorageError) -> LiveShare {
        guard member.indexes(in: live).count < member.segment.count else { return LiveShare(allOf: member.segment) }
        var lengths: [Int] = []
        try await withLiveEntries(of: member, live) { file, positions in lengths = positions.map(file.length(at:)) }
        return LiveShare(count: lengths.count, bytes: lengths.reduce(0, +))
    }

    /// Reads and verifies the live entries of a segment, and writes nothing.
    ///
    /// - Throws: the same errors as `rewrite`.
    func verify(_ member: SegmentGroup.Member, live: LiveIndexes) async throws(StorageError) {
        try await withLiveEntries(of: member, live) { (file, positions) async throws(StorageError) in
            try await read(positions, of: file) { _ in }
        }
    }

    /// Verifies the live entries of a group of segments and copies them to a new segment, which is durable when this
    /// method returns.
    ///
    /// The caller must add the new segment to the member's `SegmentSet`, which then drops the old segments, and must
    /// delete the old files. Until then, the old segments still provide the same entries. If the live entries don't fit
    /// into one segment, only the older part of the group is rewritten.
    ///
    /// - Parameters:
    ///   - live: all entries that the state machine may still read.
    ///   - number: the number of the new segment.
    ///   - salt: a random number.
    /// - Returns: the new segment; `nil` if the group has no live entry.
    /// - Throws: `corrupt` if an entry is corrupted, and errors of the file system. In that case the group is
    ///   unchanged, and no new file remains.
    package func rewrite(
        _ group: SegmentGroup, live: LiveIndexes, into number: UInt64, salt: UInt64
    ) async throws(StorageError) -> Segment? {
        guard let first = group.members.first else { return nil }
        var sequence = SegmentSequence(
            files, kind: .compacted(replaces: first.segment.order...first.segment.order), limits: .format,
            from: number, salt: salt)
        var taken: [Segment] = []
        do throws(StorageError) {
            for member in group.members {
                guard try await copy(member, live: live, to: &sequence) else { break }
                taken.append(member.segment)
            }
        } catch {
            await sequence.discard()
            throw error
        }
        guard let last = taken.last else { return nil }
        // Use `lastOrder` to also replace the segments that `last` has itself replaced. Their files may still exist if
        // a full disk prevented their deletion.
        sequence.kind = .compacted(replaces: first.segment.order...last.lastOrder)
        sequence.hiding = taken.reduce(.nothing) { $0.union($1.hiding) }
        return try await sequence.finish().first
    }

    /// Copies the live entries of one segment to the new segment.
    ///
    /// - Returns: `false`, without copying anything, if the entries don't fit into the new segment.
    private func copy(
        _ member: SegmentGroup.Member, live: LiveIndexes, to sequence: inout SegmentSequence
    ) async throws(StorageError) -> Bool {
        var fits = true
        try await withLiveEntries(of: member, live) { (file, positions) async throws(StorageError) in
            let bytes = positions.reduce(0) { $0 + file.length(at: $1) }
            fits =
                sequence.count == 0
                || sequence.count + positions.count <= limits.maxEntries && sequence.bytes + bytes <= limits.maxBytes
            guard fits else { return }
            try await read(positions, of: file) { (entries) async throws(StorageError) in
                try await sequence.append(entries)
            }
        }
        return fits
    }

    /// Opens a segment and calls `body` with the positions of its live entries. Does nothing if the segment has no live
    /// entries.
    private func withLiveEntries(
        of member: SegmentGroup.Member, _ live: LiveIndexes,
        _ body: (SegmentFile, [Int]) async throws(StorageError) -> Void
    ) async throws(StorageError) {
        let wanted = member.indexes(in: live)
        guard !wanted.isEmpty else { return }
        let file = try await files.openWhole(member.segment)
        do throws(StorageError) {
            try await body(file, wanted.compactMap { file.index.position(of: $0) })
            // The file was only read, so a failed close loses nothing.
            _ = try? await files.files.perform(.close(file.file))
        } catch {
            _ = try? await files.files.perform(.close(file.file))
            throw error
        }
    }

    /// Reads entries, and passes them to `body` about a megabyte at a time.
    private func read(
        _ positions: [Int], of file: SegmentFile, _ body: (ByteBuffer) async throws(StorageError) -> Void
    ) async throws(StorageError) {
        var memory = AlignedMemory(capacity: min(Self.readBytes, file.index.entryBytes))
        var place = 0
        while place < positions.count {
            let end = stretch(of: positions, from: place, in: file)
            let need = file.index.end(of: positions[end]) - file.index.record(at: positions[place]).offset
            if memory.capacity < need { memory = AlignedMemory(capacity: need) }
            try await body(try await read(positions[place...end], of: file, into: memory))
            place = end + 1
        }
    }

    /// Returns the offset in `positions` of the last entry that can be fetched in the same read as the entry at
    /// `positions[place]`.
    private func stretch(of positions: [Int], from place: Int, in file: SegmentFile) -> Int {
        let start = file.index.record(at: positions[place]).offset
        var last = place
        while last + 1 < positions.count {
            let next = positions[last + 1]
            let gap = file.index.record(at: next).offset - file.index.end(of: positions[last])
            guard gap <= Self.gapBytes, file.index.end(of: next) - start <= Self.readBytes else { break }
            last += 1
        }
        return last
    }

    /// Reads and verifies the entries at `positions` with a single read, and returns them without the bytes between
    /// them.
    private func read(
        _ positions: ArraySlice<Int>, of file: SegmentFile, into memory: AlignedMemory
    ) async throws(StorageError) -> ByteBuffer {
        guard let first = positions.first, let last = positions.last else { return ByteBuffer() }
        let got: Int
        do throws(FileSystemError) {
            got = try await file.read(first, through: last, into: memory, files: files.files)
        } catch { throw StorageError(error) }
        let start = file.index.record(at: first).offset
        let bytes = UnsafeRawBufferPointer(rebasing: memory.bytes[..<got])
        let corruptions = positions.compactMap { file.corruption(at: $0, in: bytes, from: start) }
        guard corruptions.isEmpty else {
            throw StorageError(
                .corrupt, "\(corruptions.count) corrupted entries in \(file.path)", corruptions: corruptions)
        }
        var entries = ByteBuffer()
        entries.reserveCapacity(got)
        for position in positions {
            let offset = file.index.record(at: position).offset - start
            entries.writeBytes(UnsafeRawBufferPointer(rebasing: bytes[offset..<offset + file.length(at: position)]))
        }
        return entries
    }
}

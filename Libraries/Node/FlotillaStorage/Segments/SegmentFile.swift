import FlotillaWire

/// An open segment file, with its header and all or part of its index.
struct SegmentFile: Sendable {
    let path: String
    let file: OpenFile
    let header: SegmentHeader
    let index: SegmentIndex

    /// Reads the entries from position `first` through position `last` into the start of `memory`.
    ///
    /// - Returns: the number of bytes read, which is less than the size of the entries only if the file is too short.
    func read(
        _ first: Int, through last: Int, into memory: AlignedMemory, files: AsyncFiles
    ) async throws(FileSystemError) -> Int {
        let start = index.record(at: first).offset
        return try await files.read(
            file, at: UInt64(SegmentFormat.entriesOffset + start), count: index.end(of: last) - start, into: memory)
    }

    /// Removes the entries up to and including a position from the page cache, if the segment's entries are large. The
    /// next read then reuses the same pages, instead of displacing data that queries need.
    func evictLargeEntries(through position: Int, files: AsyncFiles) {
        guard Segment.areLarge(entries: Int(header.count), bytes: Int(header.entryBytes)) else { return }
        files.evict(file, count: SegmentFormat.entriesOffset + index.end(of: position))
    }

    /// The length of the entry at a position.
    func length(at position: Int) -> Int { index.end(of: position) - index.record(at: position).offset }

    /// Returns the identity of the entry at a position. The identity comes from the segment's index, so it is available
    /// even if the entry is corrupted.
    func identity(at position: Int) -> EntryIdentity { index.identity(index.record(at: position)) }

    /// Verifies the entry at a position. Returns a corruption report, or `nil` if the entry is intact.
    ///
    /// - Parameters:
    ///   - bytes: bytes that were read from the file.
    ///   - base: the offset at which these bytes begin, counted from the first entry.
    func corruption(at position: Int, in bytes: UnsafeRawBufferPointer, from base: Int) -> Corruption? {
        let start = index.record(at: position).offset - base
        let end = index.end(of: position) - base
        let kind: Corruption.Kind?
        if end > bytes.count {
            kind = .fileLength
        } else {
            kind = index.corruption(UnsafeRawBufferPointer(rebasing: bytes[start..<end]), at: position)
        }
        return kind.map { corruption($0, at: position) }
    }

    /// A corruption report for the entry at a position.
    func corruption(_ kind: Corruption.Kind, at position: Int) -> Corruption {
        let record = index.record(at: position)
        return Corruption(
            file: path, offset: UInt64(SegmentFormat.entriesOffset + record.offset),
            length: UInt64(length(at: position)),
            kind: kind, server: header.uid, entries: record.index...record.index)
    }
}

extension SegmentFiles {
    /// Opens the file of a segment, and reads its header and its whole index.
    ///
    /// - Throws: `corrupt` if the file can't be decoded, and errors of the file system. The error's `Corruption.Kind`
    ///   is `fileMissing` if the file does not exist or contains a different segment.
    func openWhole(_ segment: Segment) async throws(StorageError) -> SegmentFile {
        let path = path(segment.number)
        var corruption = Corruption(file: path, offset: 0, kind: .fileMissing, server: uid)
        if let (file, reader) = try await open(segment.number) {
            if let header = reader.header, let index = reader.index, header.salt == segment.salt {
                return SegmentFile(path: path, file: file, header: header, index: index)
            }
            // The file was only read, so a failed close loses nothing.
            _ = try? await files.perform(.close(file))
            // A different salt means that the file contains another segment with the same number, so report the
            // requested segment as missing.
            let isOther = reader.header.map { $0.salt != segment.salt } ?? false
            if !isOther, let found = reader.corruptions.first(where: { !$0.isHarmless }) { corruption = found }
        }
        throw StorageError(.corrupt, "the segment can't be read: \(corruption)", corruptions: [corruption])
    }
}

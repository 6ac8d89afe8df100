import FlotillaWire
import NIOCore

/// Writes entries to new segments of one member, and starts another segment whenever a size limit is reached.
///
/// All files are written and synced under temporary names, and only `finish` gives them their final names. After a
/// failure or a crash before `finish`, none of the segments exists.
package struct SegmentSequence: Sendable {
    /// Why the segments are written.
    var kind: Segment.Kind
    /// The entries of older segments that the new segment invalidates. Used only for a compacted segment and for the
    /// first segment of kind `thinned`.
    var hiding = Segment.Hiding.nothing
    /// The numbers of the segments that the same job finished earlier. These segments are also deleted if this sequence
    /// fails.
    var earlier: [UInt64] = []
    /// Whether the files that are begun from now on are written without the page cache.
    var bypassesCache = false
    private let files: SegmentFiles
    private let limits: SegmentLimits
    private let salt: UInt64
    private let maxChunkBytes: Int
    /// The write buffer, which is allocated for the first file and reused for later files.
    private var chunk: AlignedMemory?
    private var nextNumber: UInt64
    private var current: SegmentFileWriter?
    private var finished: [Segment] = []
    private var last = LogIndex.zero
    private var isOver = false

    /// The usual size of the buffer for writing.
    static let chunkBytes = AsyncFiles.burstBytes

    /// - Parameter maxChunkBytes: the maximum size of the write buffer, for a caller that has little to write.
    init(
        _ files: SegmentFiles, kind: Segment.Kind, limits: SegmentLimits, from number: UInt64, salt: UInt64,
        maxChunkBytes: Int = .max
    ) {
        precondition(number > 0, "segments are numbered from 1 on")
        self.files = files
        self.kind = kind
        self.limits = limits
        self.salt = salt
        self.maxChunkBytes = maxChunkBytes
        nextNumber = number
    }

    /// Announces the number and total size of the next entries. Large entries make the sequence bypass the page cache.
    mutating func expect(entries count: Int, bytes: Int) {
        if Segment.areLarge(entries: count, bytes: bytes) { bypassesCache = true }
    }

    /// The number of entries added so far.
    package var count: Int { finished.reduce(current?.index.count ?? 0) { $0 + $1.count } }

    /// The total size in bytes of the entries added so far.
    var bytes: Int { finished.reduce(current?.index.entryBytes ?? 0) { $0 + $1.entryBytes } }

    /// Adds verified entries that are stored back to back. Their indexes must ascend and be higher than all previously
    /// added indexes. For flushed segments, the indexes must be consecutive.
    ///
    /// - Throws: `corrupt` if the entries are out of order, and errors of the file system. After an error, the
    ///   sequence's files are deleted and the sequence can't be used again.
    package mutating func append(_ entries: ByteBuffer) async throws(StorageError) {
        precondition(!isOver, "entries for a sequence that is over")
        do throws(StorageError) { try await add(entries) } catch {
            await discard()
            throw error
        }
    }

    /// Completes the last file, and renames all files durably to their final names.
    ///
    /// - Returns: the segments; empty if no entry was added.
    /// - Throws: errors of the file system. In that case all files are deleted, as far as possible, and their segment
    ///   numbers must not be used again.
    package mutating func finish() async throws(StorageError) -> [Segment] {
        precondition(!isOver, "the end of a sequence that is over")
        do throws(StorageError) {
            if current != nil { try await finishFile() }
            try await name()
        } catch {
            await discard()
            throw error
        }
        isOver = true
        return finished
    }

    /// Aborts the sequence and deletes its files, ignoring errors.
    package mutating func discard() async {
        isOver = true
        await current?.abandon()
        current = nil
        await files.discard(earlier + finished.map(\.number))
        finished = []
    }
}

extension SegmentSequence {
    private mutating func add(_ entries: ByteBuffer) async throws(StorageError) {
        var offset = 0
        while offset < entries.readableBytes {
            if current == nil { try await beginFile(bytes: entries.readableBytes - offset) }
            let end = try note(entries, from: offset)
            if end == offset {
                try await finishFile()
            } else {
                try await put(entries, offset..<end)
                offset = end
            }
        }
    }

    /// Adds entries to the current file's index, starting at offset `start`, until the file is full.
    ///
    /// - Returns: the offset of the first entry that does not fit.
    private mutating func note(_ entries: ByteBuffer, from start: Int) throws(StorageError) -> Int {
        try entries.withUnsafeReadableBytes { (bytes) throws(StorageError) -> Int in
            let run = try fitting(bytes, from: start)
            do throws(WireError) {
                try current?.index.add(UnsafeRawBufferPointer(rebasing: bytes[start..<run.end]), count: run.count)
            } catch {
                let place = current?.index.last ?? last
                throw StorageError(.corrupt, "entry \(place) of \(files.directory) is no configuration: \(error)")
            }
            last = run.last
            return run.end
        }
    }

    /// Returns the count, end offset and last index of the entries from `start` on that fit into the current file. An
    /// empty file accepts its first entry regardless of size.
    private func fitting(
        _ bytes: UnsafeRawBufferPointer, from start: Int
    ) throws(StorageError) -> (count: Int, end: Int, last: LogIndex) {
        let held = (count: current?.index.count ?? 0, bytes: current?.index.entryBytes ?? 0)
        var (count, offset, last) = (0, start, last)
        while offset < bytes.count {
            let (index, length) = try follow(bytes, at: offset, behind: last)
            let isFirst = held.count + count == 0
            guard
                isFirst
                    || (held.count + count < limits.maxEntries
                        && held.bytes + offset - start + length <= limits.maxBytes)
            else { break }
            count += 1
            offset += length
            last = index
        }
        return (count, offset, last)
    }

    /// Checks that the entry at `offset` is complete and that its index may follow `last`. Returns the entry's index
    /// and length.
    @inline(__always)
    private func follow(
        _ bytes: UnsafeRawBufferPointer, at offset: Int, behind last: LogIndex
    ) throws(StorageError) -> (index: LogIndex, length: Int) {
        let rest = bytes.count - offset
        guard rest >= EntryHeader.byteCount, let base = bytes.baseAddress.map({ $0 + offset }),
            EntryRun.length(at: base) <= rest, EntryRun.length(at: base) <= SegmentLimits.format.maxBytes
        else { throw StorageError(.corrupt, "entries for \(files.directory) end in the middle of one") }
        let index = EntryRun.index(at: base)
        let follows = kind == .flushed && last > .zero ? index == last.rawValue + 1 : index > last.rawValue
        guard follows, index <= Limits.position else {
            throw StorageError(.corrupt, "entry \(index) after \(last) of \(files.directory)")
        }
        return (LogIndex(index), EntryRun.length(at: base))
    }

    private mutating func put(_ entries: ByteBuffer, _ range: Range<Int>) async throws(StorageError) {
        do throws(FileSystemError) {
            try await current?.put(entries, from: range.lowerBound, count: range.count)
        } catch { throw StorageError(error) }
    }

    private mutating func beginFile(bytes: Int) async throws(StorageError) {
        let entries = min(limits.maxEntries, bytes / EntryHeader.byteCount, 1 << 15)
        // Use a larger buffer to bypass the page cache, because a direct write costs about the same regardless of its
        // length.
        let capacity = min(maxChunkBytes, Self.chunkBytes * (bypassesCache ? 8 : 1))
        let buffer = chunk.flatMap { $0.capacity >= capacity ? $0 : nil } ?? AlignedMemory(capacity: capacity)
        chunk = buffer
        do throws(FileSystemError) {
            current = try await SegmentFileWriter(
                number: nextNumber, temporary: files.temporaryPath(nextNumber), entries: entries, chunk: buffer,
                bypassesCache: bypassesCache, files: files.files)
            nextNumber += 1
        } catch { throw StorageError(error) }
    }

    private mutating func finishFile() async throws(StorageError) {
        let hiding = hidingOfNext
        do throws(FileSystemError) {
            guard let segment = try await current?.finish(uid: files.uid, kind: kind, salt: salt, hiding: hiding)
            else { return }
            finished.append(segment)
            current = nil
        } catch { throw StorageError(error) }
    }

    /// The entries of older segments that the current file invalidates.
    private var hidingOfNext: Segment.Hiding {
        switch kind {
        case .thinned where finished.isEmpty: hiding
        case .flushed, .thinned: Segment.Hiding(from: current?.index.first ?? Segment.Hiding.never)
        case .compacted: hiding
        // Of the segments received with a snapshot, only the first invalidates older segments' entries through the
        // snapshot's index. If the later segments did too, they would invalidate the entries of the first.
        case .installed(let index, _): finished.isEmpty ? Segment.Hiding(through: index) : .nothing
        }
    }

    /// Renames all files to their final names. A crash during the renames leaves only some of the segments. That is
    /// harmless, because either their entries are still in the write-ahead log, or the snapshot that they belong to
    /// does not exist yet.
    private func name() async throws(StorageError) {
        guard !finished.isEmpty else { return }
        do throws(FileSystemError) {
            for segment in finished {
                try await files.files.perform(
                    .rename(from: files.temporaryPath(segment.number), to: files.path(segment.number)))
                // Make each rename durable before the next, because recovery assumes that all entries before an
                // existing segment were flushed too.
                try await files.files.perform(.syncDirectory(path: files.directory))
            }
        } catch { throw StorageError(error) }
    }
}

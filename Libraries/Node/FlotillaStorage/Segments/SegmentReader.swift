import FlotillaWire
import NIOCore
import Synchronization

/// Why an entry of a segment can't be read.
package enum SegmentReadError: Error, Equatable {
    /// The entry or its segment is corrupted. The entry's identity is included if the segment's index is readable.
    case corrupted(Corruption, EntryIdentity?)
    /// A file operation failed. The entry's identity is included if the segment's index is readable.
    case failed(StorageError, EntryIdentity?)
    /// The segment's file does not exist. This is corruption if the member's `SegmentSet` still contains the segment.
    /// Otherwise the segment was deleted after the read was requested.
    case removed(Segment)
}

/// The result of reading an entry of a segment.
package enum SegmentEntry: Equatable {
    /// The encoded entry, verified.
    case entry(ByteBuffer)
    /// The segment does not contain the entry.
    case missing
    /// The entry can't be read.
    case unreadable(SegmentReadError)
}

/// Limits on the open files and indexes that a `SegmentReader` caches between reads.
package struct SegmentReadLimits: Sendable {
    /// The maximum number of open files.
    package var openFiles: Int
    /// The maximum memory for indexes, in bytes.
    package var indexBytes: Int

    package init(openFiles: Int = 64, indexBytes: Int = 64 << 20) {
        self.openFiles = openFiles
        self.indexBytes = indexBytes
    }
}

/// Reads entries from the segments of all members. Verifies each entry's header and body, and checks the entry against
/// the segment's index. Several jobs may use the reader concurrently.
package final class SegmentReader: Sendable {
    /// The maximum size and number of buffers that are kept for the next reads. A buffer can hold an entry with a value
    /// of 1 MiB and its key.
    private static let keptBytes = (1 << 20) + (64 << 10)
    private static let keptPieces = 4
    private static let leastBytes = 64 << 10
    /// The limits of a single read of several requested entries: their number, the bytes that are read, and the
    /// unwanted entries and bytes between two of them. Skipping more bytes would cost more than a further read.
    static let runEntriesMax = 256
    private static let runBytesMax = 256 << 10
    private static let gapEntriesMax = 32
    private static let gapBytesMax = 4 << 10

    private let servers: String
    private let files: AsyncFiles
    private let open: OpenSegments
    private let indexes: SegmentIndexCache
    private let memory = Mutex<[AlignedMemory]>([])

    /// - Parameter servers: the directory that contains the members' directories.
    package init(servers: String, files: AsyncFiles, limits: SegmentReadLimits = SegmentReadLimits()) {
        self.servers = servers
        self.files = files
        open = OpenSegments(capacity: limits.openFiles, files: files)
        indexes = SegmentIndexCache(bytes: limits.indexBytes)
    }

    /// The number of open files.
    package var openFiles: Int { open.count }
    /// The memory used by cached segment indexes, in bytes.
    package var indexBytes: Int { indexes.byteCount }

    /// Reads consecutive entries for a caller that passes through the log once.
    ///
    /// - Parameters:
    ///   - slices: the ranges to read, in log order. The ranges must not contain gaps.
    ///   - maxBytes: the maximum size of the result. The first entry is read regardless of its size.
    /// - Returns: consecutive regions of entries, starting at the first index. The result has at least one entry,
    ///   unless `slices` is empty. It ends early at the size limit or before an unreadable entry.
    /// - Throws: the reason why the first entry can't be read.
    package func entries(
        _ slices: [SegmentSlice], maxBytes: Int
    ) async throws(SegmentReadError) -> [MemoryTable.Region] {
        var regions: [MemoryTable.Region] = []
        var rest = maxBytes
        for slice in slices {
            do throws(SegmentReadError) {
                guard let region = try await read(slice, limit: rest, isFirst: regions.isEmpty) else { break }
                regions.append(region)
                rest -= region.bytes.readableBytes
                if region.last < slice.range.upperBound { break }
            } catch {
                guard regions.isEmpty else { break }
                throw error
            }
        }
        return regions
    }

    /// Reads one entry of a segment.
    ///
    /// - Parameter isReadOnce: whether the caller reads entries in ascending order, and does not read them again.
    package func entry(at index: LogIndex, in segment: Segment, isReadOnce: Bool = false) async -> SegmentEntry {
        do throws(SegmentReadError) {
            let found = try await with(index...index, of: segment) {
                (file) async throws(SegmentReadError) -> ByteBuffer? in
                guard let position = file.index.position(of: index) else { return nil }
                defer { if isReadOnce { file.evictLargeEntries(through: position, files: self.files) } }
                return try await self.read(position, through: position, of: file).bytes
            }
            return found.map { .entry($0) } ?? .missing
        } catch {
            return .unreadable(error)
        }
    }

    /// Reads the entry at the first of `indexes`. The same read covers the next indexes for as long as their entries
    /// follow closely in the file.
    ///
    /// - Returns: The entries for a prefix of `indexes`, which is empty if the segment lacks the first entry.
    /// - Throws: the reason why the first entry can't be read.
    func entries(at indexes: [LogIndex], in segment: Segment) async throws(SegmentReadError) -> [ByteBuffer] {
        let followers = zip(indexes, indexes.dropFirst()).prefix { $0 < $1 && $1 - $0 <= Self.gapEntriesMax }
        let run = indexes.prefix(followers.count + 1)
        guard let low = run.first, let high = run.last else { return [] }
        return try await with(low...high, of: segment) { (file) async throws(SegmentReadError) -> [ByteBuffer] in
            var places: [(position: Int, bytes: Range<Int>)] = []
            for index in run {
                guard let position = file.index.position(of: index) else { break }
                let bytes = file.index.record(at: position).offset..<file.index.end(of: position)
                if let first = places.first, let last = places.last,
                    bytes.lowerBound - last.bytes.upperBound > Self.gapBytesMax
                        || bytes.upperBound - first.bytes.lowerBound > Self.runBytesMax
                {
                    break
                }
                places.append((position, bytes))
            }
            guard let first = places.first, let last = places.last else { return [] }
            // The result ends before a corrupted entry, so the entries from there on have no slice.
            let read = try await self.read(first.position, through: last.position, of: file).bytes
            return places.compactMap {
                read.getSlice(at: $0.bytes.lowerBound - first.bytes.lowerBound, length: $0.bytes.count)
            }
        }
    }

    /// Closes the files and drops the cached indexes of a member's deleted segments, or of all its segments if
    /// `numbers` is `nil`. Reads in progress are not affected.
    package func forget(_ uid: ServerUID, numbers: [UInt64]? = nil) async {
        indexes.forget(uid, numbers: numbers)
        await open.forget(uid, numbers: numbers)
    }
}

extension SegmentReader {
    /// Reads up to `limit` bytes of entries from the start of a slice. Returns `nil` if the slice's first entry exceeds
    /// the limit, unless `isFirst` is true.
    private func read(
        _ slice: SegmentSlice, limit: Int, isFirst: Bool
    ) async throws(SegmentReadError) -> MemoryTable.Region? {
        precondition(slice.range.lowerBound >= slice.segment.denseFrom, "consecutive entries where a segment is sparse")
        // Every entry is at least as long as its header, which bounds the number of entries that can fit into `limit`.
        let most = min(slice.range.upperBound - slice.range.lowerBound, max(0, limit) / EntryHeader.byteCount)
        let range = slice.range.lowerBound...slice.range.lowerBound + most
        return try await with(range, of: slice.segment) {
            (file) async throws(SegmentReadError) -> MemoryTable.Region? in
            let index = file.index
            guard let first = index.position(of: range.lowerBound), let last = index.position(of: range.upperBound)
            else { return nil }
            guard isFirst || index.end(of: first) - index.record(at: first).offset <= limit else { return nil }
            let end = index.furthest(from: first, through: last, limit: limit)
            let read = try await self.read(first, through: end, of: file)
            file.evictLargeEntries(through: end, files: self.files)
            return MemoryTable.Region(first: slice.range.lowerBound, count: read.count, bytes: read.bytes)
        }
    }

    /// Reads and verifies the entries at positions `first` through `last` with a single read. Returns only the entries
    /// before the first corrupted entry.
    ///
    /// - Throws: `SegmentReadError` if the read fails or the entry at `first` is corrupted.
    private func read(
        _ first: Int, through last: Int, of segment: SegmentFile
    ) async throws(SegmentReadError) -> (bytes: ByteBuffer, count: Int) {
        let start = segment.index.record(at: first).offset
        let memory = acquireMemory(segment.index.end(of: last) - start)
        defer { giveBack(memory) }
        let got: Int
        do throws(FileSystemError) {
            got = try await segment.read(first, through: last, into: memory, files: files)
        } catch {
            throw .failed(StorageError(error), segment.identity(at: first))
        }
        let bytes = UnsafeRawBufferPointer(rebasing: memory.bytes[..<got])
        for position in first...last {
            guard let corruption = segment.corruption(at: position, in: bytes, from: start) else { continue }
            guard position > first else { throw .corrupted(corruption, segment.identity(at: first)) }
            let whole = UnsafeRawBufferPointer(rebasing: bytes[..<(segment.index.record(at: position).offset - start)])
            return (ByteBuffer(bytes: whole), position - first)
        }
        return (ByteBuffer(bytes: bytes), last - first + 1)
    }

    /// Calls `body` with the open file of a segment, and with at least the part of the segment's index that covers
    /// `entries`.
    private func with<Value: Sendable>(
        _ entries: ClosedRange<LogIndex>, of segment: Segment,
        _ body: (SegmentFile) async throws(SegmentReadError) -> Value
    ) async throws(SegmentReadError) -> Value {
        let file: SegmentFile
        if let known = await acquireVerifiedFile(entries, of: segment) {
            file = known
        } else {
            file = try await verify(segment)
            indexes.add(file)
            await open.add(file.file, for: segment)
        }
        do throws(SegmentReadError) {
            let value = try await body(file)
            await open.release(file.file)
            return value
        } catch {
            await open.release(file.file)
            throw error
        }
    }

    /// Acquires the file of a segment that has already been verified.
    ///
    /// - Returns: `nil` if the segment is unverified or has changed. `verify` then determines what is wrong.
    private func acquireVerifiedFile(_ entries: ClosedRange<LogIndex>, of segment: Segment) async -> SegmentFile? {
        guard let (outline, whole) = indexes.find(segment), let file = await acquireFile(segment, outline) else {
            return nil
        }
        var index = whole
        if index == nil {
            index = await outline.index(of: entries, in: file, files: files, memory: acquireMemory, giveBack: giveBack)
        }
        if let index { return SegmentFile(path: outline.path, file: file, header: outline.header, index: index) }
        await open.release(file)
        return nil
    }

    /// Acquires the open file of a segment, or reopens the file if its header is unchanged.
    private func acquireFile(_ segment: Segment, _ outline: SegmentOutline) async -> OpenFile? {
        if let file = open.acquire(segment) { return file }
        // Ignore errors here. The caller falls back to `verify`, which opens and reads the file again and reports the
        // error if it persists.
        guard let file = try? await files.open(outline.path) else { return nil }
        let memory = acquireMemory(SegmentHeader.byteCount)
        defer { giveBack(memory) }
        let got = (try? await files.read(file, at: 0, count: SegmentHeader.byteCount, into: memory)) ?? 0
        let bytes = UnsafeRawBufferPointer(rebasing: memory.bytes[..<got])
        guard (try? SegmentHeader.load(from: bytes, at: 0, path: outline.path)) == outline.header else {
            // The file was only read, so a failed close loses nothing.
            _ = try? await files.perform(.close(file))
            return nil
        }
        await open.add(file, for: segment)
        return file
    }

    /// Opens the file of a segment, and reads and verifies its header and its whole index.
    private func verify(_ segment: Segment) async throws(SegmentReadError) -> SegmentFile {
        let directory = SegmentFormat.directory(of: segment.uid, in: servers)
        let segmentFiles = SegmentFiles(directory: directory, uid: segment.uid, files: files)
        let opened: SegmentFile
        do throws(StorageError) { opened = try await segmentFiles.openWhole(segment) } catch {
            guard let corruption = error.corruptions.first else { throw .failed(error, nil) }
            throw corruption.kind == .fileMissing ? .removed(segment) : .corrupted(corruption, nil)
        }
        return opened
    }

    /// Returns a buffer for a read. The buffer may contain old data.
    private func acquireMemory(_ count: Int) -> AlignedMemory {
        let kept = memory.withLock { pieces -> AlignedMemory? in
            pieces.firstIndex { $0.capacity >= count }.map { pieces.remove(at: $0) }
        }
        return kept ?? AlignedMemory(capacity: max(count, Self.leastBytes))
    }

    private func giveBack(_ piece: AlignedMemory) {
        guard piece.capacity <= Self.keptBytes else { return }
        memory.withLock { pieces in
            if pieces.count < Self.keptPieces { pieces.append(piece) }
        }
    }
}

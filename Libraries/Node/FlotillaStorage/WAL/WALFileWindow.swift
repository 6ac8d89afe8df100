import FlotillaWire

/// Reads a write-ahead log file in parts, so that recovery needs little memory however long the file is. The window
/// holds one part, or one batch if the batch is longer.
final class WALFileWindow {
    private static let bytesMax = 8 << 20

    private let files: AsyncFiles
    private var path = ""
    /// The length of the file.
    private var size = 0
    private var memory = AlignedMemory(capacity: 0)
    /// The file offsets of the bytes in `memory`.
    private var loaded = 0..<0
    /// Whether the file system does not support direct reads, so that the page cache had to be trusted.
    private(set) var readsCache = false

    init(files: AsyncFiles) { self.files = files }

    func open(_ path: String, size: UInt64) { (self.path, self.size, loaded) = (path, Int(size), 0..<0) }

    /// Returns the `count` bytes at a block boundary, or fewer at the end of the file. The bytes are valid until the
    /// next call.
    ///
    /// - Parameter readsAhead: whether to load a whole part, because the following bytes will be needed too.
    func bytes(at offset: Int, count: Int, readsAhead: Bool = true) async throws(StorageError) -> UnsafeRawBufferPointer
    {
        if let bytes = loadedBytes(at: offset, count: count) { return bytes }
        let part = readsAhead ? min(AlignedMemory.roundUp(size / 4), Self.bytesMax) : 0
        let wanted = min(max(count, part), size - offset)
        loaded = 0..<0
        if memory.capacity < wanted { memory = AlignedMemory(capacity: wanted) }
        let got = try await load(wanted, at: offset)
        loaded = offset..<offset + got
        if got < wanted { size = loaded.upperBound }
        return UnsafeRawBufferPointer(rebasing: memory.bytes[..<min(count, got)])
    }

    private func loadedBytes(at offset: Int, count: Int) -> UnsafeRawBufferPointer? {
        let end = min(offset + count, size)
        guard offset < end else { return UnsafeRawBufferPointer(start: nil, count: 0) }
        guard offset >= loaded.lowerBound, end <= loaded.upperBound else { return nil }
        return UnsafeRawBufferPointer(rebasing: memory.bytes[offset - loaded.lowerBound..<end - loaded.lowerBound])
    }

    /// Returns the header of the batch at an offset, or `nil` if there is no valid header or the batch exceeds the
    /// file.
    func batch(at offset: Int, seed: UInt32) async throws(StorageError) -> (header: WALBatchHeader, checksum: UInt32)? {
        let block = try await bytes(at: offset, count: WALFormat.blockBytes)
        return WALBatchHeader.load(from: block, at: offset, seed: seed).flatMap {
            $0.header.paddedLength <= size - offset ? $0 : nil
        }
    }

    /// Searches the blocks from `offset` to the end of the file for the header of a batch.
    ///
    /// - Returns: the offset of the first header that `accepts` accepts. If there is none, `usedBytes` is the distance
    ///   from `offset` to the trailing zero blocks of the file.
    func search(
        from offset: Int, seed: UInt32, accepts: (WALBatchHeader, _ offset: Int, _ isWhole: Bool) -> Bool
    ) async throws(StorageError) -> (found: Int?, usedBytes: Int) {
        var (next, end) = (offset, offset)
        while next < size {
            var block = loadedBytes(at: next, count: WALFormat.blockBytes)
            if block == nil { block = try await bytes(at: next, count: WALFormat.blockBytes) }
            if let block, !block.isZero {
                end = next + block.count
                if let header = WALBatchHeader.load(from: block, at: next, seed: seed)?.header,
                    accepts(header, next, header.paddedLength <= size - next)
                {
                    return (next, end - offset)
                }
            }
            next += WALFormat.blockBytes
        }
        return (nil, end - offset)
    }

    // MARK: Loading

    private func load(_ count: Int, at offset: Int) async throws(StorageError) -> Int {
        if !readsCache {
            // Bypass the page cache. After a failed sync, the cache may return data that is not on the disk, and later
            // syncs still report success. Round the length up, because direct reads must be aligned.
            do throws(FileSystemError) {
                return min(count, try await read(AlignedMemory.roundUp(count), at: offset, .direct))
            } catch {
                guard error.isUnsupported else { throw StorageError(error) }
                readsCache = true
            }
        }
        do throws(FileSystemError) { return try await read(count, at: offset, []) } catch { throw StorageError(error) }
    }

    /// Reads with up to three attempts if the disk can't return the data. The cause may be temporary, and a node can't
    /// start without its write-ahead log.
    private func read(_ count: Int, at offset: Int, _ options: OpenOptions) async throws(FileSystemError) -> Int {
        for _ in 0..<2 {
            do throws(FileSystemError) { return try await readOnce(count, at: offset, options) } catch {
                guard error.isOfCorruption else { throw error }
            }
        }
        return try await readOnce(count, at: offset, options)
    }

    private func readOnce(_ count: Int, at offset: Int, _ options: OpenOptions) async throws(FileSystemError) -> Int {
        try await files.with(path, options) { (file) async throws(FileSystemError) in
            try await files.read(file, at: UInt64(offset), count: count, into: memory)
        }
    }
}

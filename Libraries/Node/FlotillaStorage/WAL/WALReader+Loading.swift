import FlotillaWire

/// How the reader loads files, and when it trusts the page cache.
extension WALReader {
    /// Reads the first `count` bytes of a file into `memory`, or the whole file if the file is shorter.
    ///
    /// - Returns: how many bytes were read.
    mutating func load(_ path: String, count: Int) async throws(StorageError) -> Int {
        if memory.capacity < count { memory = AlignedMemory(capacity: count) }
        if !readsCache {
            // Bypass the page cache. After a failed sync, the cache may return data that is not on the disk, and later
            // syncs still report success. Round the length up, because direct reads must be aligned.
            do throws(FileSystemError) {
                return try await read(path, .direct, count: AlignedMemory.roundUp(count), atMost: count)
            } catch {
                guard error.isUnsupported else { throw StorageError(error) }
                readsCache = true
            }
        }
        do throws(FileSystemError) { return try await read(path, [], count: count, atMost: count) } catch {
            throw StorageError(error)
        }
    }

    /// Reads a file, with up to three attempts if the disk can't return the data. The cause may be temporary, and a
    /// node can't start without its write-ahead log.
    private func read(
        _ path: String, _ options: OpenOptions, count: Int, atMost limit: Int
    ) async throws(FileSystemError) -> Int {
        for _ in 0..<2 {
            do throws(FileSystemError) { return try await readOnce(path, options, count: count, atMost: limit) } catch {
                guard error.isOfDamage else { throw error }
            }
        }
        return try await readOnce(path, options, count: count, atMost: limit)
    }

    private func readOnce(
        _ path: String, _ options: OpenOptions, count: Int, atMost limit: Int
    ) async throws(FileSystemError) -> Int {
        try await files.with(path, options) { (file) async throws(FileSystemError) in
            min(limit, try await files.read(file, at: 0, count: count, into: memory))
        }
    }
}

import FlotillaWire

/// How recovery makes the data durable that it has read.
extension Recovery {
    /// Makes the last write-ahead log file durable.
    ///
    /// If the file had to be read through the page cache, this method first rewrites the last batch with the same
    /// bytes. After a failed sync, the operating system may treat that batch as written, so another sync alone would
    /// never write it. Earlier batches need no rewrite, because they were durable before the last batch was started.
    func makeDurable(_ summary: WALFileSummary) async throws(StorageError) {
        let doubtful = reader.cachedLastBatch
        try await asStorageError { () async throws(FileSystemError) in
            try await files.with(summary.path, doubtful == nil ? [] : .write) { (file) async throws(FileSystemError) in
                if let (offset, bytes) = doubtful {
                    let copy = AlignedMemory(capacity: bytes.count)
                    UnsafeMutableRawBufferPointer(start: copy.base, count: bytes.count).copyBytes(from: bytes)
                    try await files.perform(.write(file, at: UInt64(offset), count: bytes.count, from: copy))
                }
                try await files.perform(.syncAll(file))
            }
        }
    }
}

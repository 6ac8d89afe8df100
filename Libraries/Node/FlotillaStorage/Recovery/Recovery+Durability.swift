import FlotillaWire

/// How recovery makes the data durable that it has read.
extension Recovery {
    /// Makes the last write-ahead log file durable.
    ///
    /// If the file had to be read through the page cache, this method first rewrites the last batch with the same
    /// bytes. After a failed sync, the operating system may treat that batch as written, so another sync alone would
    /// never write it. Earlier batches need no rewrite, because they were durable before the last batch was started.
    func makeDurable(_ summary: WALFileSummary) async throws(StorageError) {
        let doubtful = reader.readsCache ? reader.lastBatch : nil
        let copy = doubtful.map { copyOfMemory($0) }
        try await asStorageError { () async throws(FileSystemError) in
            try await files.with(summary.path, copy == nil ? [] : .write) { (file) async throws(FileSystemError) in
                if let doubtful, let copy {
                    try await files.perform(
                        .write(file, at: UInt64(doubtful.lowerBound), count: doubtful.count, from: copy))
                }
                try await files.perform(.syncAll(file))
            }
        }
    }

    private func copyOfMemory(_ range: Range<Int>) -> AlignedMemory {
        let copy = AlignedMemory(capacity: range.count)
        copy.base.copyMemory(from: reader.memory.base + range.lowerBound, byteCount: range.count)
        return copy
    }
}

import FlotillaWire

/// A batch of a write-ahead log file in memory, including its padding.
struct WALBatchImage {
    let path: String
    let seed: UInt32
    /// The file offset of the batch.
    let origin: Int
    let bytes: UnsafeRawBufferPointer

    /// Returns a report of corruption at an offset within the batch.
    func corruption(
        _ kind: Corruption.Kind, at offset: Int, length: Int = 0, server: ServerUID? = nil,
        entries: ClosedRange<LogIndex>? = nil
    ) -> Corruption {
        Corruption(
            file: path, offset: UInt64(origin + offset), length: UInt64(length), kind: kind, server: server,
            entries: entries)
    }
}

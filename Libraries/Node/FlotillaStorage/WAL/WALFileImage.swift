import FlotillaWire

/// A write-ahead log file in memory, in which batches can be located.
struct WALFileImage {
    let path: String
    let header: WALFileHeader
    let bytes: UnsafeRawBufferPointer

    /// Returns the batch header at an offset, or `nil` if there is no valid header.
    func batch(at offset: Int) -> (header: WALBatchHeader, checksum: UInt32)? {
        guard offset <= bytes.count - WALFormat.blockBytes else { return nil }
        return WALBatchHeader.load(from: bytes, at: offset, seed: header.seed)
    }

    /// Returns the offset of the first valid batch header after `offset` whose batch number is at least `number`.
    ///
    /// Only one batch is written at a time, so such a header proves that all earlier batches were durable.
    func nextBatch(after offset: Int, atLeast number: UInt64) -> Int? {
        var next = AlignedMemory.roundUp(offset + 1)
        while next <= bytes.count - WALFormat.blockBytes {
            if let found = batch(at: next), found.header.number >= number { return next }
            next += WALFormat.blockBytes
        }
        return nil
    }

    /// Returns the length of the partially written or abandoned batch at `offset`, rounded up to whole blocks, or 0 if
    /// there is no such batch. The caller has already found that no complete batch begins at `offset`.
    ///
    /// In a reused file, a torn batch without a valid header can't be distinguished from old data, so the result is 0.
    func tornBytes(from offset: Int) -> UInt64 {
        guard !header.isReused else { return batch(at: offset).map { UInt64($0.header.paddedLength) } ?? 0 }
        return isZero(from: offset) ? 0 : usedBytes(from: offset)
    }

    private func isZero(from offset: Int) -> Bool {
        offset >= bytes.count || UnsafeRawBufferPointer(rebasing: bytes[offset...]).isZero
    }

    /// Returns the number of bytes between `offset` and the trailing zero blocks of the file.
    private func usedBytes(from offset: Int) -> UInt64 {
        var end = bytes.count
        while end - WALFormat.blockBytes >= offset, isZeroBlock(at: end - WALFormat.blockBytes) {
            end -= WALFormat.blockBytes
        }
        return UInt64(max(0, end - offset))
    }

    private func isZeroBlock(at offset: Int) -> Bool {
        UnsafeRawBufferPointer(rebasing: bytes[offset..<offset + WALFormat.blockBytes]).isZero
    }

    func damage(
        _ kind: Damage.Kind, at offset: Int, length: Int = 0, server: ServerUID? = nil,
        entries: ClosedRange<LogIndex>? = nil
    ) -> Damage {
        Damage(
            file: path, offset: UInt64(offset), length: UInt64(length), kind: kind, server: server,
            entries: entries)
    }
}

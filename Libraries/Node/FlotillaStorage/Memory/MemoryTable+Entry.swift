import FlotillaWire
import NIOCore

/// Finds single entries without walking through their whole batch.
extension MemoryTable {
    /// The number of entries from one mark to the next.
    private static let markStride = 8

    /// An encoded entry; `nil` if the table does not contain it.
    public func entry(at index: LogIndex) -> ByteBuffer? {
        guard contains(index) else { return nil }
        let batch = batch(with: index)
        let start = start(of: index, in: batch)
        let length = batch.bytes.withUnsafeReadableBytes { bytes -> Int in
            precondition(bytes.count - start >= EntryHeader.byteCount, "entries end in the middle of a header")
            return bytes.baseAddress.map { EntryRun.length(at: $0 + start) } ?? 0
        }
        return batch.slice(start, length)
    }

    private func start(of index: LogIndex, in batch: Region) -> Int {
        // Small batches are not worth marks.
        guard batch.bytes.readableBytes >= Self.smallBatchBytes else { return offset(of: index, in: batch) }
        let place = index - batch.first
        let mark = Int(marks(of: batch)[place / Self.markStride])
        return batch.bytes.withUnsafeReadableBytes { bytes in
            mark + EntryRun.byteCount(of: place % Self.markStride, in: UnsafeRawBufferPointer(rebasing: bytes[mark...]))
        }
    }

    /// The marks of a batch. They are created at the first use, and extended when the batch has grown.
    private func marks(of batch: Region) -> [UInt32] {
        let count = (batch.count + Self.markStride - 1) / Self.markStride
        var made = marks[batch.first] ?? [0]
        guard made.count < count else { return made }
        made.reserveCapacity(count)
        batch.bytes.withUnsafeReadableBytes { bytes in
            var offset = Int(made[made.count - 1])
            while made.count < count {
                offset += EntryRun.byteCount(
                    of: Self.markStride, in: UnsafeRawBufferPointer(rebasing: bytes[offset...]))
                made.append(UInt32(offset))
            }
        }
        marks[batch.first] = made
        return made
    }
}

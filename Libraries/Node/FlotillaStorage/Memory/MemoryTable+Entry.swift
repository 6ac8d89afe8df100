import FlotillaWire
import NIOCore

/// Lookup of single entries without scanning the whole batch that contains them.
extension MemoryTable {
    /// The interval, in entries, at which `marks` stores the byte offsets of a batch's entries.
    private static let markStride = 8

    /// Returns the encoded entry at an index, or `nil` if the table does not contain the entry.
    package func entry(at index: LogIndex) -> ByteBuffer? {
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
        // Scan a small batch directly, because a table of offsets would not be worth building.
        guard batch.bytes.readableBytes >= Self.smallBatchBytes else { return offset(of: index, in: batch) }
        let place = index - batch.first
        let mark = Int(marks(of: batch)[place / Self.markStride])
        return batch.bytes.withUnsafeReadableBytes { bytes in
            mark + EntryRun.byteCount(of: place % Self.markStride, in: UnsafeRawBufferPointer(rebasing: bytes[mark...]))
        }
    }

    /// Returns the byte offset of every `markStride`-th entry of a batch. The offsets are computed on first use, and
    /// extended when the batch has grown.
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

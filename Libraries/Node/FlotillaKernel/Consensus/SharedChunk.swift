import DequeModule
import NIOCore

/// Makes copies of short buffers without an allocation for each: they are slices of one chunk. A chunk is freed with
/// its last slice, so this is for copies that are dropped soon, such as those for the write-ahead log.
///
/// Invariant: the bytes before `used` belong to slices and never change. Nobody else refers to the bytes after it. So
/// `copy` may write there although the buffer is shared, even with another thread.
struct SharedChunk {
    private static let chunkBytes = 64 << 10
    private static let keptChunks = 8

    /// All its bytes count as readable, since slices can only be made of those.
    private var chunk = ByteBuffer()
    private var used = 0
    /// The last full chunks, oldest first. Their memory is used again if all their slices are gone by then.
    private var full = Deque<ByteBuffer>()

    /// A copy of the readable bytes.
    mutating func copy(_ bytes: ByteBuffer) -> ByteBuffer {
        let count = bytes.readableBytes
        if used + count > chunk.readableBytes { beginChunk(of: max(count, Self.chunkBytes)) }
        guard let copy = chunk.getSlice(at: used, length: count) else { preconditionFailure("a chunk without room") }
        used += count
        copy.withUnsafeReadableBytes { target in
            bytes.withUnsafeReadableBytes { UnsafeMutableRawBufferPointer(mutating: target).copyMemory(from: $0) }
        }
        return copy
    }

    private mutating func beginChunk(of bytes: Int) {
        if used > 0 { full.append(chunk) }
        let isFree = !full.isEmpty && full[0].modifyIfUniquelyOwned { _ in } != nil
        chunk = isFree || full.count > Self.keptChunks ? full.removeFirst() : ByteBuffer()
        // This allocates if the memory is shared.
        chunk.clear(minimumCapacity: bytes)
        chunk.moveWriterIndex(to: chunk.capacity)
        used = 0
    }
}

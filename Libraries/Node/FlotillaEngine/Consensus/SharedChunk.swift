import DequeModule
import NIOCore

/// Copies short buffers into slices of one shared chunk, to avoid an allocation per copy. A chunk is freed only with
/// its last slice, so use this type for short-lived copies, such as those for the write-ahead log.
///
/// Invariant: the bytes before `used` belong to slices and never change, and no slice refers to the bytes from `used`
/// on. `copy` may therefore write there although the buffer is shared, even with another thread.
struct SharedChunk {
    private static let chunkBytes = 64 << 10
    private static let keptChunks = 8

    /// The current chunk. Its writer index is at its capacity, because `ByteBuffer` can slice only readable bytes.
    private var chunk = ByteBuffer()
    private var used = 0
    /// The most recently filled chunks, oldest first. A chunk's storage is reused once all of its slices have been
    /// released.
    private var full = Deque<ByteBuffer>()

    /// Returns a copy of the readable bytes of `bytes`, as a slice of the current chunk.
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
        // `clear` allocates new storage if slices still share the old storage.
        chunk.clear(minimumCapacity: bytes)
        chunk.moveWriterIndex(to: chunk.capacity)
        used = 0
    }
}

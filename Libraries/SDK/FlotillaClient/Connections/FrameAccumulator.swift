import FlotillaWire
import NIOCore

/// Splits a stream of bytes into frames. A frame that arrived in a single read is returned as a slice of the read
/// buffer, without copying.
struct FrameAccumulator {
    /// The maximum value that a frame's length field may have.
    var limit: Int
    private var rest = ByteBuffer()

    init(limit: Int) { self.limit = limit }

    /// Adds received bytes.
    mutating func append(_ bytes: ByteBuffer) {
        if rest.readableBytes == 0 {
            rest = bytes
        } else {
            rest.writeImmutableBuffer(bytes)
        }
    }

    /// Returns the next complete frame.
    ///
    /// - Returns: `nil` if no complete frame is buffered. The remaining bytes are then moved to a separate buffer, so
    ///   that later appends do not trigger a copy of the storage shared with earlier frames.
    mutating func next() throws(WireError) -> (header: FrameHeader, body: ByteBuffer)? {
        guard let header = try load(), rest.readableBytes >= header.frameLength,
            let body = rest.getSlice(at: rest.readerIndex + FrameHeader.byteCount, length: header.bodyLength)
        else {
            separate(wanted: try load()?.frameLength ?? FrameHeader.byteCount)
            return nil
        }
        rest.moveReaderIndex(forwardBy: header.frameLength)
        return (header, body)
    }

    private func load() throws(WireError) -> FrameHeader? {
        var failure: WireError?
        let header = rest.withUnsafeReadableBytes { bytes -> FrameHeader? in
            do throws(WireError) { return try FrameHeader.load(from: bytes, limit: limit) } catch {
                failure = error
                return nil
            }
        }
        if let failure { throw failure }
        return header
    }

    private mutating func separate(wanted: Int) {
        guard rest.readableBytes > 0 else {
            rest = ByteBuffer()
            return
        }
        // Reserve at most 2 MiB in advance, because the length field is untrusted. The buffer of a longer frame doubles
        // as the bytes arrive.
        let room = min(wanted, 2 << 20)
        // Keep the current buffer if no returned frame shares its storage and it is large enough.
        if rest.readerIndex == 0, rest.capacity >= room { return }
        var own = ByteBuffer()
        own.reserveCapacity(max(rest.readableBytes, room))
        own.writeImmutableBuffer(rest)
        rest = own
    }
}

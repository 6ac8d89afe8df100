import FlotillaWire
import NIOCore

/// Splits a stream of bytes into frames. A frame that arrived in one read is returned as a slice of it.
struct FrameAccumulator {
    /// The highest length that the length field of a frame may say.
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
    /// - Returns: `nil` if there is none. The rest is then in memory of its own, so that adding bytes does not copy the
    ///   slices that were returned before.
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
        // The length field may be false, so at most two megabytes are reserved before the bytes arrive. The memory of a longer
        // frame doubles as it fills up.
        let room = min(wanted, 2 << 20)
        // No frame was returned from this memory, and it has the room.
        if rest.readerIndex == 0, rest.capacity >= room { return }
        var own = ByteBuffer()
        own.reserveCapacity(max(rest.readableBytes, room))
        own.writeImmutableBuffer(rest)
        rest = own
    }
}

import FlotillaKernel
import NIOCore

/// Joins the parts of a frame that arrives in several reads of one connection.
///
/// Only the bytes of such a frame are copied. The remote side can announce any length, so the assembler reserves the
/// full length of a frame only if a quarter of the frame has arrived, or if the connection has already delivered a frame
/// of about that length. In the second case, every byte is copied only once.
struct FrameAssembler {
    private static let lengthBytes = MemoryLayout<UInt32>.size

    /// The beginning of a frame that has not arrived completely.
    private var unfinished: ByteBuffer?
    /// The length of the longest frame that this assembler has completed.
    private var longest = 0

    /// The number of bytes of the unfinished frame that have arrived.
    var byteCount: Int { unfinished?.readableBytes ?? 0 }

    /// The value of the unfinished frame's length field, or 0 if that field has not arrived.
    var announcedLength: Int { Int(unfinished?.peekInteger(endianness: .little, as: UInt32.self) ?? 0) }

    /// Returns the next bytes to parse, or `nil` if `arrived` is empty. The caller must pass the bytes that it has not
    /// consumed to `keep`, and call this method again.
    ///
    /// If a frame is unfinished, the result is that frame, extended by as many of its bytes as `arrived` contains.
    /// Otherwise the result is all of `arrived`.
    mutating func next(from arrived: inout ByteBuffer) -> ByteBuffer? {
        guard arrived.readableBytes > 0 else { return nil }
        let length = Self.lengthBytes + announcedLength
        guard var frame = unfinished.take() else {
            defer { arrived.moveReaderIndex(to: arrived.writerIndex) }
            return arrived
        }
        guard let part = arrived.readSlice(length: min(length - frame.readableBytes, arrived.readableBytes)) else {
            preconditionFailure("a complete frame was kept as unfinished")
        }
        frame.writeImmutableBuffer(part)
        if frame.readableBytes == length { longest = max(longest, length) }
        return frame
    }

    /// Stores the beginning of a frame until more bytes arrive, in a buffer that contains no earlier frames.
    ///
    /// - Parameter isBudgeted: whether the frame may have to wait for the `UploadBudget`. Earlier frames then do not
    ///   justify a larger buffer, because the budget does not count the buffers of waiting connections.
    mutating func keep(_ rest: ByteBuffer, isBudgeted: Bool) {
        guard rest.readableBytes > 0 else { return }
        unfinished = rest
        let length = Self.lengthBytes + announcedLength
        let capacity = !isBudgeted && length <= 2 * longest ? length : Engine.expectedLength(of: rest) ?? length
        guard rest.readerIndex > 0 || rest.capacity < capacity else { return }
        var own = ByteBufferAllocator().buffer(capacity: capacity)
        own.writeImmutableBuffer(rest)
        unfinished = own
    }
}

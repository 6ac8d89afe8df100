import NIOCore

/// The header of a frame: 16 bytes, little-endian.
///
/// | offset | bytes | field |
/// | --- | --- | --- |
/// | 0 | 4 | length of the rest of the frame: 12 plus the length of the body |
/// | 4 | 1 | type |
/// | 5 | 1 | flags, currently 0 |
/// | 6 | 2 | shard of the receiver, currently 0 |
/// | 8 | 8 | correlation ID, chosen by the sender of a request and repeated in the response |
@usableFromInline
package struct FrameHeader: Equatable, Sendable {
    @usableFromInline package static let byteCount = 16
    /// The number of header bytes that are included in the value of the length field.
    @usableFromInline package static let countedByteCount = 12

    /// The number of the frame type, which may have no corresponding case in `FrameType`.
    @usableFromInline package var type: UInt8
    /// The length of the body.
    @usableFromInline package var bodyLength: Int
    /// The correlation ID, which matches a response to its request.
    @usableFromInline package var correlation: UInt64

    @inlinable
    package init(type: UInt8, bodyLength: Int, correlation: UInt64) {
        self.type = type
        self.bodyLength = bodyLength
        self.correlation = correlation
    }

    /// The length of header and body together.
    @inlinable
    package var frameLength: Int { Self.byteCount + bodyLength }

    /// Reads the header at the start of `bytes`.
    ///
    /// - Parameter limit: the maximum value of the length field.
    /// - Returns: `nil` if fewer than 16 bytes have arrived.
    /// - Throws: `WireError` if the length is out of range. The length is checked as soon as its 4 bytes have arrived.
    @inlinable @inline(__always)
    package static func load(from bytes: UnsafeRawBufferPointer, limit: Int) throws(WireError) -> FrameHeader? {
        guard bytes.count >= 4, let base = bytes.baseAddress else { return nil }
        let length = Int(UInt32(littleEndian: base.loadUnaligned(as: UInt32.self)))
        guard length >= countedByteCount else { throw WireError(.malformed, "a frame of \(length) bytes") }
        guard length <= limit else { throw WireError(.limit, "a frame of \(length) bytes, the limit is \(limit)") }
        guard bytes.count >= byteCount else { return nil }
        return FrameHeader(
            type: base.load(fromByteOffset: 4, as: UInt8.self),
            bodyLength: length - countedByteCount,
            correlation: UInt64(littleEndian: base.loadUnaligned(fromByteOffset: 8, as: UInt64.self)))
    }

    /// Writes the encoded header to `base`, which must point to at least 16 writable bytes.
    @inlinable
    package func store(to base: UnsafeMutableRawPointer) {
        base.storeBytes(
            of: UInt32(truncatingIfNeeded: Self.countedByteCount + bodyLength).littleEndian, as: UInt32.self)
        base.storeBytes(of: UInt32(type).littleEndian, toByteOffset: 4, as: UInt32.self)
        base.storeBytes(of: correlation.littleEndian, toByteOffset: 8, as: UInt64.self)
    }
}

extension ByteBuffer {
    /// Appends a complete protocol frame, calling `write` to append the body.
    package mutating func writeFrame(
        _ type: FrameType, correlation: UInt64 = 0, _ write: (inout ByteBuffer) -> Void = { _ in }
    ) {
        writeFrame(number: type.rawValue, correlation: correlation, write)
    }

    /// Appends a complete frame whose type number has no case in `FrameType`.
    package mutating func writeFrame(number: UInt8, correlation: UInt64 = 0, _ write: (inout ByteBuffer) -> Void) {
        let start = beginFrame(number: number, correlation: correlation)
        write(&self)
        endFrame(from: start)
    }

    /// Appends a frame's header. The caller appends the body and then calls `endFrame`, which fills in the length.
    ///
    /// - Returns: where the frame starts, for `endFrame`.
    package mutating func beginFrame(_ type: FrameType, correlation: UInt64 = 0) -> Int {
        beginFrame(number: type.rawValue, correlation: correlation)
    }

    private mutating func beginFrame(number: UInt8, correlation: UInt64) -> Int {
        let start = writerIndex
        writeWithUnsafeMutableBytes(minimumWritableBytes: FrameHeader.byteCount) { bytes in
            guard let base = bytes.baseAddress else { return 0 }
            FrameHeader(type: number, bodyLength: 0, correlation: correlation).store(to: base)
            return FrameHeader.byteCount
        }
        return start
    }

    /// Fills in the length of the frame that starts at `start` and ends at the buffer's writer index.
    public mutating func endFrame(from start: Int) {
        setInteger(UInt32(writerIndex - start - 4), at: start, endianness: .little)
    }
}

import NIOCore

/// Writes consecutive little-endian fields into reserved memory.
///
/// This writer is faster than one `ByteBuffer` write per field. A message has ten or more fields, and the overhead of
/// each `ByteBuffer` write exceeds the cost of storing the field.
struct FieldWriter {
    private let bytes: UnsafeMutableRawBufferPointer
    /// How many bytes were written.
    private(set) var count = 0

    fileprivate init(_ bytes: UnsafeMutableRawBufferPointer) { self.bytes = bytes }

    /// Writes an integer.
    @inline(__always)
    mutating func write<Number: FixedWidthInteger>(_ value: Number) {
        let end = count &+ MemoryLayout<Number>.size
        precondition(end <= bytes.count, "more fields than were announced")
        bytes.baseAddress?.storeBytes(of: value.littleEndian, toByteOffset: count, as: Number.self)
        count = end
    }

    /// Writes a frame: its header, and the fields that make up its body.
    ///
    /// - Parameter following: how many bytes of the body the sender appends after these fields.
    mutating func writeFrame(_ type: FrameType, following: Int, _ body: (inout FieldWriter) -> Void) {
        let start = count
        count += FrameHeader.byteCount
        precondition(count <= bytes.count, "more fields than were announced")
        body(&self)
        let length = count - start - FrameHeader.byteCount + following
        guard let base = bytes.baseAddress else { return }
        FrameHeader(type: type.rawValue, bodyLength: length, correlation: 0).store(to: base + start)
    }

    /// Writes one byte, 0 or 1.
    mutating func write(_ value: Bool) { write(UInt8(value ? 1 : 0)) }

    /// Writes a node, cluster or member ID as 16 bytes.
    @inline(__always)
    mutating func write(_ identifier: some UniqueIdentifier) {
        write(identifier.high)
        write(identifier.low)
    }
}

extension ByteBuffer {
    /// Appends fields whose total length is at most `limit` bytes.
    mutating func writeFields(limit: Int, _ body: (inout FieldWriter) -> Void) {
        writeInPlace(atMost: limit) { bytes in
            var writer = FieldWriter(bytes)
            body(&writer)
            return writer.count
        }
    }
}

import NIOCore

extension ByteBuffer {
    /// Appends an integer, little-endian.
    @inlinable
    public mutating func writeLittle<Number: FixedWidthInteger>(_ value: Number) {
        writeInPlace(atMost: MemoryLayout<Number>.size) { room in
            room.baseAddress?.storeBytes(of: value.littleEndian, as: Number.self)
            return MemoryLayout<Number>.size
        }
    }

    /// Appends bytes, at half the cost of `writeBytes` if they are few.
    @inlinable
    package mutating func writeRaw(_ bytes: UnsafeRawBufferPointer) {
        guard let source = bytes.baseAddress else { return }
        writeInPlace(atMost: bytes.count) { room in
            room.baseAddress?.copyMemory(from: source, byteCount: bytes.count)
            return bytes.count
        }
    }

    /// Appends the readable bytes of another buffer in the same way.
    @inlinable
    package mutating func writeRaw(_ other: ByteBuffer) { other.withUnsafeReadableBytes { writeRaw($0) } }

    /// Like `writeWithUnsafeMutableBytes`, with fewer checks where the buffer has the room already.
    ///
    /// - Parameter write: gets at least `limit` bytes, and returns how many it has written.
    @inlinable @inline(__always)
    package mutating func writeInPlace(atMost limit: Int, _ write: (UnsafeMutableRawBufferPointer) -> Int) {
        if writableBytes < limit { reserveCapacity(minimumWritableBytes: limit) }
        let start = writerIndex
        let count = withVeryUnsafeMutableBytes { all in
            write(UnsafeMutableRawBufferPointer(start: all.baseAddress.map { $0 + start }, count: all.count &- start))
        }
        moveWriterIndex(forwardBy: count)
    }

    /// Appends one byte, 0 or 1.
    public mutating func writeBool(_ value: Bool) { writeInteger(value ? 1 : 0, as: UInt8.self) }

    /// Appends a 32-bit length and the bytes.
    public mutating func writeBlock(_ block: ByteBuffer) {
        writeLittle(UInt32(block.readableBytes))
        writeImmutableBuffer(block)
    }

    /// Appends a 32-bit length and the whole text as UTF-8. `WireReader.wholeText` reads it.
    public mutating func writeWholeText(_ text: String) {
        writeLittle(UInt32(text.utf8.count))
        writeString(text)
    }

    /// Appends a 16-bit length and the text as UTF-8. A text of more than `limit` bytes is cut before the first
    /// character that does not fit, so use `writeWholeText` for data. The limit must be below 64 KiB.
    public mutating func writeText(_ text: String, limit: Int = Limits.nameBytes) {
        var kept = text[...]
        if text.utf8.count > limit {
            // Looks back from the limit for the start of a character: the text may be far longer, so its characters are
            // not counted.
            var end = text.utf8.index(text.startIndex, offsetBy: limit)
            while String.Index(end, within: text) == nil { end = text.utf8.index(before: end) }
            kept = text[..<end]
        }
        writeLittle(UInt16(kept.utf8.count))
        writeSubstring(kept)
    }

    /// Appends the 16 bytes of an identity.
    public mutating func writeIdentifier(_ identifier: some UniqueIdentifier) {
        writeLittle(identifier.high)
        writeLittle(identifier.low)
    }

    /// Appends an identity, or sixteen zero bytes for `nil`.
    public mutating func writeIdentifier<Identifier: UniqueIdentifier>(optional identifier: Identifier?) {
        writeIdentifier(identifier ?? .none)
    }

    /// Appends a server's name and node.
    public mutating func writeServerID(_ server: ServerID) {
        writeText(server.name)
        writeText(server.node.description)
    }

    /// Appends an address.
    public mutating func writeAddress(_ address: NodeAddress) {
        writeText(address.host)
        writeLittle(address.port)
    }

    /// Appends a 32-bit count and every element.
    public mutating func writeList<Element>(_ elements: [Element], _ write: (inout ByteBuffer, Element) -> Void) {
        writeLittle(UInt32(elements.count))
        for element in elements { write(&self, element) }
    }
}

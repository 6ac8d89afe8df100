import NIOCore

extension ByteBuffer {
    /// Appends a fixed-width integer in little-endian byte order.
    ///
    /// Read the value with `WireReader.integer(as:)`.
    @inlinable
    public mutating func writeLittle<Number: FixedWidthInteger>(_ value: Number) {
        writeInPlace(atMost: MemoryLayout<Number>.size) { room in
            room.baseAddress?.storeBytes(of: value.littleEndian, as: Number.self)
            return MemoryLayout<Number>.size
        }
    }

    /// Appends bytes. For short inputs, this method costs half as much as `writeBytes`.
    @inlinable
    package mutating func writeRaw(_ bytes: UnsafeRawBufferPointer) {
        guard let source = bytes.baseAddress else { return }
        writeInPlace(atMost: bytes.count) { room in
            room.baseAddress?.copyMemory(from: source, byteCount: bytes.count)
            return bytes.count
        }
    }

    /// Appends the readable bytes of another buffer, with the same optimisation for short inputs.
    @inlinable
    package mutating func writeRaw(_ other: ByteBuffer) { other.withUnsafeReadableBytes { writeRaw($0) } }

    /// Works like `writeWithUnsafeMutableBytes`, but with fewer checks if the buffer already has enough capacity.
    ///
    /// - Parameter write: receives at least `limit` writable bytes, and returns the number of bytes written.
    @inlinable @inline(__always)
    package mutating func writeInPlace(atMost limit: Int, _ write: (UnsafeMutableRawBufferPointer) -> Int) {
        if writableBytes < limit { reserveCapacity(minimumWritableBytes: limit) }
        let start = writerIndex
        let count = withVeryUnsafeMutableBytes { all in
            write(UnsafeMutableRawBufferPointer(start: all.baseAddress.map { $0 + start }, count: all.count &- start))
        }
        moveWriterIndex(forwardBy: count)
    }

    /// Appends a Boolean as one byte, 0 or 1.
    ///
    /// Read the value with `WireReader.bool()`.
    public mutating func writeBool(_ value: Bool) { writeInteger(value ? 1 : 0, as: UInt8.self) }

    /// Appends a 32-bit length followed by the readable bytes of `block`.
    ///
    /// Read the bytes with `WireReader.block(limit:)` or `WireReader.bytes(limit:)`.
    public mutating func writeBlock(_ block: ByteBuffer) {
        writeLittle(UInt32(block.readableBytes))
        writeImmutableBuffer(block)
    }

    /// Appends a 32-bit length followed by the complete string in UTF-8.
    ///
    /// Read the string with `WireReader.wholeText()`.
    public mutating func writeWholeText(_ text: String) {
        writeLittle(UInt32(text.utf8.count))
        writeString(text)
    }

    /// Appends a 16-bit length followed by the string in UTF-8.
    ///
    /// Read the string with `WireReader.string(limit:)`. A command that contains a string beyond the limit is rejected, and
    /// a snapshot with such a string fails. For strings of any length, use `writeWholeText(_:)`.
    ///
    /// - Parameter limit: the maximum length in bytes, 255 by default. The limit must be less than 65,536.
    public mutating func writeText(_ text: String, limit: Int = Limits.nameBytes) {
        let count = text.utf8.count
        if count > Swift.min(limit, 65_535) {
            EncodingFailures.report(WireError(.limit, "writeText got a text of \(count) bytes, the limit is \(limit)"))
        }
        writeLittle(UInt16(clamping: count))
        // A length that does not fit is followed by invalid UTF-8, so that every reader rejects the text.
        if count <= 65_535 { writeString(text) } else { writeRepeatingByte(0xff, count: 65_535) }
    }

    /// Like `writeText(_:limit:)`, but truncates the string at a character boundary. Only for text that people read.
    package mutating func writeTruncatedText(_ text: String, limit: Int = Limits.nameBytes) {
        var kept = text[...]
        if text.utf8.count > limit {
            // Search backwards from the limit for a character boundary. Counting characters would be slow, because the
            // string may be much longer than the limit.
            var end = text.utf8.index(text.startIndex, offsetBy: limit)
            while String.Index(end, within: text) == nil { end = text.utf8.index(before: end) }
            kept = text[..<end]
        }
        writeLittle(UInt16(kept.utf8.count))
        writeSubstring(kept)
    }

    /// Appends a node ID, cluster ID or member ID as 16 bytes.
    ///
    /// Read the ID with `WireReader.identifier(as:)`.
    public mutating func writeIdentifier(_ identifier: some UniqueIdentifier) {
        writeLittle(identifier.high)
        writeLittle(identifier.low)
    }

    /// Appends an optional ID as 16 bytes, which are all zero for `nil`.
    ///
    /// Read the ID with `WireReader.optionalIdentifier(as:)`.
    public mutating func writeIdentifier<Identifier: UniqueIdentifier>(optional identifier: Identifier?) {
        writeIdentifier(identifier ?? .none)
    }

    /// Appends a member's name followed by the name of its node.
    ///
    /// Read the value with `WireReader.serverID()`.
    public mutating func writeServerID(_ server: ServerID) {
        writeText(server.name)
        writeText(server.node.description)
    }

    /// Appends the host and the port of an address.
    ///
    /// Read the address with `WireReader.address()`.
    public mutating func writeAddress(_ address: NodeAddress) {
        writeText(address.host)
        writeLittle(address.port)
    }

    /// Appends a 32-bit count, and then calls `write` to append each element in order.
    ///
    /// Read the elements with `WireReader.list(limit:_:)`.
    public mutating func writeList<Element>(_ elements: [Element], _ write: (inout ByteBuffer, Element) -> Void) {
        writeLittle(UInt32(elements.count))
        for element in elements { write(&self, element) }
    }
}

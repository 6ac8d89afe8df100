extension String {
    /// `nil` unless the bytes are UTF-8.
    package init?(checkingUTF8 bytes: UnsafeRawBufferPointer) {
        // Most texts are ASCII, and the general check takes much longer.
        if bytes.reduce(0, |) < 0x80 {
            self.init(decoding: bytes, as: UTF8.self)
        } else {
            self.init(validating: bytes.assumingMemoryBound(to: UInt8.self), as: UTF8.self)
        }
    }
}

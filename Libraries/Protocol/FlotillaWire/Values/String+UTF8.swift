extension String {
    /// Creates a string from bytes, or returns `nil` if the bytes are not valid UTF-8.
    package init?(checkingUTF8 bytes: UnsafeRawBufferPointer) {
        // Most strings are ASCII, which is much faster to check than general UTF-8.
        if bytes.reduce(0, |) < 0x80 {
            self.init(decoding: bytes, as: UTF8.self)
        } else {
            self.init(validating: bytes.assumingMemoryBound(to: UInt8.self), as: UTF8.self)
        }
    }
}

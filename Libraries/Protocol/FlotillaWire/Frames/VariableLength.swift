import NIOCore

extension ByteBuffer {
    /// Appends a number as unsigned LEB128: seven bits a byte, lowest first.
    mutating func writeVariableLength(_ value: UInt64) {
        var rest = value
        while rest >= 0x80 {
            writeInteger(UInt8(truncatingIfNeeded: rest) | 0x80)
            rest >>= 7
        }
        writeInteger(UInt8(truncatingIfNeeded: rest))
    }
}

extension WireReader {
    /// Reads an unsigned LEB128 number of at most ten bytes.
    mutating func variableLength() throws(WireError) -> UInt64 {
        var value: UInt64 = 0
        for shift in stride(from: UInt64(0), to: 70, by: 7) {
            let byte: UInt8 = try integer()
            let bits = UInt64(byte & 0x7f)
            guard shift < 63 || bits <= 1 else { break }
            value |= bits << shift
            if byte & 0x80 == 0 { return value }
        }
        throw WireError(.malformed, "a number of more than 64 bits")
    }
}

/// Compares bytes like `memcmp`, eight at a time. Keys are short, so a function call would cost more than the work.
enum ByteOrder {
    /// Returns a negative number if `left` sorts before `right`, zero if both are equal, and otherwise a positive
    /// number.
    @inline(__always)
    static func compare(_ left: UnsafeRawBufferPointer, _ right: UnsafeRawBufferPointer) -> Int {
        let common = min(left.count, right.count)
        guard common > 0, let leftBase = left.baseAddress, let rightBase = right.baseAddress else {
            return left.count - right.count
        }
        var offset = 0
        while offset + 8 <= common {
            let leftWord = leftBase.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
            let rightWord = rightBase.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
            if leftWord != rightWord { return UInt64(bigEndian: leftWord) < UInt64(bigEndian: rightWord) ? -1 : 1 }
            offset += 8
        }
        while offset < common {
            if left[offset] != right[offset] { return Int(left[offset]) - Int(right[offset]) }
            offset += 1
        }
        return left.count - right.count
    }

    /// Returns the length of the common prefix of two byte strings, up to `limit`.
    static func commonPrefix(
        _ left: UnsafeRawBufferPointer, _ right: UnsafeRawBufferPointer, limit: Int
    ) -> Int {
        let most = min(left.count, right.count, limit)
        return (0..<most).first { left[$0] != right[$0] } ?? most
    }

    /// Returns the eight bytes at `start` as a big-endian integer, so that comparing integers compares the bytes.
    /// Missing bytes at the end are treated as zero.
    @inline(__always)
    static func head(of bytes: UnsafeRawBufferPointer, from start: Int) -> UInt64 {
        if start + 8 <= bytes.count {
            return UInt64(bigEndian: bytes.loadUnaligned(fromByteOffset: start, as: UInt64.self))
        }
        guard start < bytes.count else { return 0 }
        if bytes.count >= 8 {
            let last = UInt64(bigEndian: bytes.loadUnaligned(fromByteOffset: bytes.count - 8, as: UInt64.self))
            return last &<< (8 &* (start &+ 8 &- bytes.count))
        }
        var head: UInt64 = 0
        for offset in start..<bytes.count { head = head &<< 8 | UInt64(bytes[offset]) }
        return head &<< (8 &* (start &+ 8 &- bytes.count))
    }
}
